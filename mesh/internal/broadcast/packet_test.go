package broadcast

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"outrider/mesh/sim/air"
)

const minute = time.Minute

// patrol plays hours of texts and alerts, while everybody reports far more positions than fit.
func (w *world) patrol(textEvery, length time.Duration) (texts, alerts []time.Duration, positions int) {
	w.stock(50, w.all...)
	w.run(15 * minute)
	var live []Key
	for _, s := range w.all {
		var last Key
		w.every(minute, length, func() {
			for _, o := range w.all {
				o.Remove(w.now, last)
			}
			last = s.write(Live, 170)
			live = append(live, last)
		})
	}
	write := func(class Class, list *[]time.Duration) func() {
		return func() {
			by, at := w.all[w.rand.IntN(w.nodes)], w.now
			key := by.write(class, textSize)
			w.after(3*time.Hour, func() {
				for _, s := range w.all {
					if !s.has(key) {
						w.t.Errorf("station %d never got a message", s.index)
					} else if s != by {
						*list = append(*list, s.got[key]-at)
					}
				}
			})
		}
	}
	w.every(textEvery, length, write(Mail, &texts))
	w.every(10*textEvery, length, write(Urgent, &alerts))
	w.run(length + 4*time.Hour)
	return texts, alerts, len(slices.DeleteFunc(live, func(k Key) bool { return !w.all[0].has(k) || !w.all[1].has(k) }))
}

func TestASquadOnPacketRadios(t *testing.T) {
	slow := air.LoRa{SF: 12, BandwidthHz: 125_000, CodingRate: air.LongFast.CodingRate, Preamble: 8}
	for _, c := range []struct {
		band
		every, p95 time.Duration
	}{
		{squad, minute, minute},
		{band{nodes: 8, lora: air.ShortFast, duty: 50, loss: .1}, 30 * sec, 10 * sec},
		{band{nodes: 8, lora: air.LongFast, duty: 10, loss: .1}, 3 * minute, 2 * minute},
		{band{nodes: 8, lora: air.LongFast, duty: 100, loss: .2, reach: 3}, 2 * minute, 10 * minute},
		{band{nodes: 5, lora: air.LongFast, duty: 100, loss: .1, reach: 1}, 2 * minute, 10 * minute},
		{band{nodes: 8, lora: air.LongFast, duty: 1000, loss: .1, deaf: true}, 2 * minute, 5 * minute},
		{band{nodes: 4, lora: slow, duty: 100, loss: .1}, 5 * minute, 5 * minute},
	} {
		t.Run(fmt.Sprint(c.band), func(t *testing.T) {
			w := newBand(t, c.band, 1)
			texts, alerts, positions := w.patrol(c.every, 80*c.every)
			t.Logf("p95: texts %v, alerts %v; median %v; %d positions; %v on the air in %d frames, bytes by record %v",
				p95(texts), p95(alerts), texts[len(texts)/2], positions, w.air, w.frames, w.bytes)
			if p95(texts) > c.p95 || p95(alerts) > c.p95 || positions < 40 {
				t.Errorf("want %v, and 40 positions", c.p95)
			}
			for _, s := range w.all {
				if duty := w.channel.PeakDuty(s.index); duty*10 > float64(c.duty) {
					t.Errorf("station %d sent for %.2f %% of an hour", s.index, duty)
				}
			}
		})
	}
}

func TestIdlePacketRadiosSendLittle(t *testing.T) {
	for _, lasting := range []int{0, 100} {
		w := newBand(t, squad, 1)
		w.stock(lasting, w.all[1:]...)
		w.all[0].refuses = func(Key) bool { return true }
		w.run(12 * time.Hour)
		before := w.air
		w.run(10 * time.Hour)
		share := (w.air - before).Hours() * 10
		if t.Logf("a difference of %d: %.2f %%", lasting, share); share > .7+float64(lasting)/70 || len(w.all[0].near.all) != 7 {
			t.Errorf("%.2f %% of the channel for %d neighbours", share, len(w.all[0].near.all))
		}
	}
}

func TestAPacketRadioRepairsOnceForAll(t *testing.T) {
	w := newBand(t, squad, 1)
	w.run(time.Hour)
	var keys []Key
	for range 4 {
		keys = append(keys, w.all[0].write(Mail, 1500))
	}
	if t.Log(w.await(15*minute, keys...), w.bytes); w.bytes[kindSymbols] > 10_000 {
		t.Errorf("%d bytes for seven receivers of 6,000", w.bytes[kindSymbols])
	}
}

func TestATransferOutlastsTheDutyCycle(t *testing.T) {
	w := newBand(t, band{nodes: 4, lora: air.LongFast, duty: 10, loss: .1}, 1)
	w.run(2 * time.Hour)
	key := w.all[0].write(Mail, 8000)
	w.run(10 * minute)
	if !w.all[0].Held() {
		t.Fatal("the duty cycle is not used up")
	}
	w.await(2*minute, w.all[0].write(Urgent, textSize))
	t.Log(w.await(6*time.Hour, key), w.bytes)
}

func TestWhoWasAwayCatchesUpByPacketRadio(t *testing.T) {
	w := newBand(t, squad, 1)
	old := w.stock(100, w.all...)
	w.run(time.Hour)
	w.apart = func(a, b int) bool { return a < 3 != (b < 3) }
	var keys []Key
	w.every(5*minute, 4*time.Hour, func() { keys = append(keys, w.all[len(keys)%8].write(Mail, textSize)) })
	w.all[7].Purge(old[0], Secret{})
	w.run(4 * time.Hour)
	w.apart, w.bytes = nil, [kinds]int{}
	t.Log(w.await(time.Hour, keys...), w.bytes)
	if w.run(time.Hour); !w.all[0].purged[old[0]] {
		t.Error("a purge did not follow")
	}
}

func TestAHeldStationHearsAndThenSendsByPrecedence(t *testing.T) {
	for _, packet := range []bool{false, true} {
		offsets := map[time.Duration]bool{}
		for seed := range uint64(3) {
			w, hold := newBand(t, band{nodes: 3, lora: air.LongFast, duty: 100}, seed), 6*time.Hour
			if !packet {
				w, hold = newWorld(t, radio{nodes: 3, bps: 9600, frame: 200}, seed), 10*minute
				w.all[0].cfg.Gate = func(int, bool) time.Duration { return max(w.all[0].silent-w.now, 0) }
			}
			w.run(5 * minute)
			s, other := w.all[0], w.all[1]
			seq := s.seq
			s.silent = w.now + hold
			w.run(hold / 2)
			receipt, text, alert := s.write(Receipt, 150), s.write(Mail, 150), s.write(Urgent, 150)
			w.await(minute, other.write(Mail, 150))
			if w.run(s.silent - w.now - 1); s.seq != seq || s.Stats(w.now).Waiting[Mail] != 1 {
				t.Fatalf("%d frames in silence, %+v", s.seq-seq, s.Stats(w.now))
			}
			w.await(10*minute, receipt, text, alert)
			if other.got[alert] >= other.got[text] || other.got[text] >= other.got[receipt] {
				t.Errorf("alert, text and receipt came at %v, %v, %v", other.got[alert], other.got[text], other.got[receipt])
			}
			offsets[(other.got[alert] - s.silent).Round(20*time.Millisecond)] = true
		}
		if len(offsets) < 3 {
			t.Errorf("offsets %v", offsets)
		}
	}
}

func TestAQueueOutlastsARestartInSilence(t *testing.T) {
	for hold, want := range map[time.Duration]bool{20 * sec: false, time.Hour: true} {
		w := newBand(t, band{nodes: 1, lora: air.ShortFast, duty: 100}, 1)
		s, it := w.all[0], w.invent(7, Urgent, textSize)
		it.Own, s.got[it.Key], s.silent = true, 0, hold
		s.Reset(0, []Item{it, w.invent(8, Urgent, textSize)})
		waiting := s.Stats(0).Waiting[Urgent]
		if w.run(2 * time.Hour); waiting != 1 || w.bytes[kindBundle] > 0 != want {
			t.Errorf("%d items waited for %v, %d bytes were sent", waiting, hold, w.bytes[kindBundle])
		}
	}
}

func TestOnlyASignedStatementIsCustody(t *testing.T) {
	w := newBand(t, band{nodes: 2, lora: air.LongFast, duty: 100}, 1)
	w.run(10 * minute)
	w.apart = func(int, int) bool { return true }
	s := w.all[0]
	key := s.write(Mail, textSize)
	s.hear(w.all[1].cfg.Self, packetOf(false,
		record{kind: kindHave, class: Mail, keys: []Key{key}},
		record{kind: kindList, class: Mail, to: s.cfg.Self, span: allKeys, keys: []Key{key}},
		record{kind: kindState, classes: 1 << Mail, words: []uint32{uint32(key)}}))
	s.hear(5, packetOf(false, record{kind: kindNeighbours, words: []uint32{uint32(s.cfg.Self)}}))
	if len(s.carried) > 0 || s.near.get(5).confirmed {
		t.Fatal("an unsigned frame was believed")
	}
	w.apart = nil
	if w.run(20 * minute); len(s.carried[key]) != 1 {
		t.Errorf("custody at %v", s.carried[key])
	}
}

// The flooder has the network secret, uses everybody's names, and calls everything urgent.
func TestAFloodOnAPacketRadioStarvesNothing(t *testing.T) {
	w := newBand(t, band{nodes: 4, lora: air.LongFast, duty: 50, loss: .1}, 1)
	w.run(time.Hour)
	victim := w.all[0]
	large := victim.write(Urgent, 2000)
	w.await(20*minute, large)
	w.every(15*sec, 4*time.Hour, func() {
		bogus, name := []Key{Key(w.rand.Uint64()), Key(w.rand.Uint64())}, w.all[1+w.rand.IntN(3)].cfg.Self
		frame := packetOf(false,
			record{kind: kindWant, to: victim.cfg.Self, requests: []request{{key: large}}},
			record{kind: kindHave, keys: bogus[:1]},
			record{kind: kindSums, class: Mail, to: victim.cfg.Self, span: allKeys, keys: bogus})
		frame[1], frame[2] = 0xff, 0xff
		for _, s := range w.all {
			if s.cfg.Self != name {
				s.hear(name, frame)
			}
		}
	})
	for range 6 {
		w.run(20 * minute)
		text, alert := victim.write(Mail, textSize), victim.write(Urgent, textSize)
		if w.run(30 * sec); !slices.ContainsFunc(w.all[1:], func(s *station) bool { return s.has(alert) }) {
			t.Error("an alert waits")
		}
		t.Log(w.await(time.Hour, text, alert), victim.modem.Used())
	}
}

func TestBarredClassesAndCoveredNeighboursCostNothing(t *testing.T) {
	w := newBand(t, band{nodes: 2, lora: air.LongFast, duty: 100}, 1)
	s := w.all[0]
	s.cfg.Packet.Barred = 1<<Live | 1<<Receipt
	w.run(10 * minute)
	s.write(Live, 100)
	s.write(Receipt, 100)
	s.write(Large, 5000)
	w.run(time.Hour)
	cover := func(on bool) {
		for _, s := range w.all {
			s.Cover(w.now, func(Name) bool { return on })
			s.poll()
		}
	}
	cover(true)
	text := s.write(Mail, 100)
	w.run(time.Hour)
	if w.bytes[kindState], w.bytes[kindNeighbours] = 0, 0; w.bytes != [kinds]int{} {
		t.Errorf("bytes by record: %v", w.bytes)
	}
	cover(false)
	w.await(2*minute, text)
}

func FuzzReceivePacket(f *testing.F) {
	pair := band{nodes: 2, lora: air.LongFast, duty: 100}
	self := newBand(f, pair, 1).all[0].cfg.Self
	for _, r := range []record{
		{kind: kindBundle, note: []byte{1}, data: []byte("body")},
		{kind: kindSymbols, key: 2, size: 100, index: 255, data: make([]byte, 2*symbolSize)},
		{kind: kindWant, to: self, requests: []request{{1, []byte{3}}}},
		{kind: kindState, size: 30, classes: 3, archive: true, words: []uint32{1, 2}},
		{kind: kindOffer, class: Large, key: 3, words: []uint32{4}},
		{kind: kindSums, to: self, span: 5, keys: []Key{1, 2, 3}},
		{kind: kindNeighbours, unsure: 1, words: []uint32{uint32(self)}},
	} {
		f.Add(packetOf(true, r))
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		w := newBand(t, pair, 1)
		s := w.all[0]
		s.got[1], s.cfg.Packet.Offered = 0, func(Offer) bool { return true }
		s.hold(0, w.invent(1, Urgent, 2000))
		if s.Receive(0, 0, 2, frame) != nil && len(s.near.all) > 0 {
			t.Fatal("a malformed frame made a neighbour")
		}
		w.await(time.Hour, s.write(Mail, 100))
	})
}

// After months apart, no message can be encrypted until its readers' new prekeys have crossed.
func TestPrekeysCrossAnIdleFastRadioInMinutes(t *testing.T) {
	const prekeys, prekeySize = 12, 1400 // at each station
	for seed := range uint64(5) {
		w := newBand(t, band{nodes: 2, lora: air.ShortFast, duty: 1000, loss: .05}, seed)
		var keys []Key
		for _, s := range w.all {
			for range prekeys {
				it := w.invent(Key(w.rand.Uint64()), Control, prekeySize)
				keys = append(keys, it.Key)
				s.got[it.Key] = 0
				s.hold(w.now, it)
			}
		}
		if got, want := w.await(time.Hour, keys...), 5*minute; got > want {
			t.Errorf("seed %d: the prekeys took %v and %v of airtime, want %v at most", seed, got, w.air, want)
		}
	}
}
