package broadcast

import (
	"slices"
	"testing"
	"time"

	"outrider/field-tests/tier"
)

// everyday is what a unit's everyday traffic has cost, and how long it took.
type everyday struct {
	air, span            time.Duration
	positions, confirmed []time.Duration // confirmed is until the last receipt of a FLASH
}

// playEveryday plays six minutes of positions, texts and FLASH, with the receipts that chat sends for them.
func (w *world) playEveryday(o *everyday) {
	const (
		span                                = 6 * time.Minute
		positionSize, textSize, receiptSize = 218, 261, 220
		receiptPause                        = 30 * sec
	)
	roomChange := w.invent(1, Urgent, 500) // it is IMMEDIATE, and stays
	roomChange.Confirm = true
	for _, s := range w.all {
		s.got[roomChange.Key] = 0
		s.hold(0, roomChange)
	}
	w.run(2 * time.Minute)
	air, end := w.air, w.now+span
	every := func(first, period time.Duration, do func()) {
		for at := first; at < span; at += period {
			w.after(at, do)
		}
	}
	within := func(d time.Duration) time.Duration { return time.Duration(w.rand.Int64N(int64(d))) }
	// measure notes after a minute how long an item took to each station.
	measure := func(by *station, key Key, list *[]time.Duration) {
		at := w.now
		w.after(time.Minute, func() {
			for _, s := range w.all {
				if got, ok := s.got[key]; ok && s != by {
					*list = append(*list, got-at)
				} else if !ok {
					*list = append(*list, time.Minute)
				}
			}
		})
	}
	lastReceipt, lastAt := make([]Key, w.nodes), make([]Time, w.nodes)
	confirm := func(s *station) Key {
		s.Purge(lastReceipt[s.index], Secret{})
		lastReceipt[s.index], lastAt[s.index] = s.write(Receipt, receiptSize), w.now
		return lastReceipt[s.index]
	}
	for _, s := range w.all {
		var last Key
		every(within(30*sec), 30*sec, func() {
			key := s.write(Live, positionSize)
			w.replaces[key] = append(slices.Clone(w.replaces[last]), last)
			s.Remove(w.now, last)
			last = key
			measure(s, key, &o.positions)
		})
		every(within(5*sec), 5*sec, func() {
			if w.now-lastAt[s.index] >= receiptPause {
				confirm(s)
			}
		})
	}
	every(5*sec, 25*sec, func() { w.all[w.rand.IntN(w.nodes)].write(Mail, textSize) })
	every(40*sec, time.Minute, func() {
		author, at := w.all[w.rand.IntN(w.nodes)], w.now
		flash, receipts := author.writeFlash(textSize), []Key{}
		for _, s := range w.all {
			if s != author {
				w.when(func() bool { return s.has(flash) }, func() {
					w.after(within(1500*time.Millisecond), func() { receipts = append(receipts, confirm(s)) })
				})
			}
		}
		missing := func(key Key) bool { return !author.has(key) }
		w.when(func() bool { return len(receipts) == w.nodes-1 && !slices.ContainsFunc(receipts, missing) }, func() {
			o.confirmed = append(o.confirmed, w.now-at)
			author.Purge(flash, Secret{})
		})
	})
	w.run(end - w.now)
	o.air += w.air - air
	o.span += span
	w.run(time.Minute)
}

// when calls do once a condition holds, or after a minute.
func (w *world) when(holds func() bool, do func()) {
	end := w.now + time.Minute
	var check func()
	check = func() {
		if holds() || w.now >= end {
			do()
			return
		}
		w.after(100*time.Millisecond, check)
	}
	check()
}

func median(d []time.Duration) time.Duration {
	slices.Sort(d)
	return d[len(d)/2].Round(10 * time.Millisecond)
}

func p90(d []time.Duration) time.Duration {
	slices.Sort(d)
	return d[len(d)*9/10].Round(10 * time.Millisecond)
}

// The limits for the receipts of a FLASH are what an engine achieves in which nothing rides.
func TestEverydayTraffic(t *testing.T) {
	tier.Slow(t)
	for _, c := range []struct {
		radio
		air         float64       // per cent
		position    time.Duration // p95
		median, p90 time.Duration // until the last receipt of a FLASH
	}{
		{radio{nodes: 8, bps: 64000, loss: .1}, 7.5, 11 * sec, 1800 * time.Millisecond, 2800 * time.Millisecond},
		{radio{nodes: 8, bps: 9600, loss: .1}, 38, 19 * sec, 6700 * time.Millisecond, 12 * sec},
		{radio{nodes: 5, bps: 64000, loss: .1, chain: true}, 13.5, 12 * sec, 2300 * time.Millisecond, 5200 * time.Millisecond},
	} {
		var o everyday
		for seed := range uint64(30) {
			newWorld(t, c.radio, seed).playEveryday(&o)
		}
		air := 100 * o.air.Seconds() / o.span.Seconds()
		t.Logf("%v: airtime %.1f %%; p95 of a position %v; a FLASH's last receipt: median %v, p90 %v", c.radio, air, p95(o.positions), median(o.confirmed), p90(o.confirmed))
		if air > c.air || p95(o.positions) > c.position || median(o.confirmed) > c.median || p90(o.confirmed) > c.p90 {
			t.Errorf("want at most %.1f %%, %v, %v and %v", c.air, c.position, c.median, c.p90)
		}
	}
}

// lossyUnit is eight stations that have measured losses, and from now on lose nothing.
func lossyUnit(t *testing.T, bps int, seed uint64) *world {
	w := newWorld(t, radio{nodes: 8, bps: bps, loss: .1}, seed)
	w.run(3 * time.Minute)
	w.loss = 0
	w.run(time.Minute)
	for _, s := range w.all {
		s.probe = never
	}
	return w
}

// loseNext keeps the next frame with content of one station from another.
func (w *world) loseNext(from, to int) {
	sent, lost := w.bytes[kindWhole], false
	w.deaf = func(a, b int) bool {
		loses := !lost && a == from && b == to && w.bytes[kindWhole] > sent
		lost = lost || loses
		return loses
	}
}

func TestRoutineItemsAreSentOnce(t *testing.T) {
	const size = 220
	for _, class := range []Class{Live, Receipt} {
		w := lossyUnit(t, 64000, 1)
		w.await(10*sec, w.all[0].write(class, size))
		w.run(time.Minute)
		if got := w.bytes[kindWhole]; got >= 2*size {
			t.Errorf("class %d: %d bytes of content were sent, want one copy of %d", class, got, size)
		}
	}
}

func TestARoutineReceiptAndItsRepairCauseNoFrame(t *testing.T) {
	for seed := range uint64(10) {
		w := lossyUnit(t, 64000, seed)
		early := 0
		w.sending = func(s *station, beacon Time) {
			if w.now < beacon {
				early++
			}
		}
		w.loseNext(0, 1)
		w.await(30*sec, w.all[0].write(Receipt, 220))
		if asked := w.bytes[kindWant]; early > 0 || asked == 0 {
			t.Errorf("seed %d: %d frames before a beacon was due, and %d bytes of requests; want none and some", seed, early, asked)
		}
	}
}

func TestOnlyAPatientRequestWaitsForAFrame(t *testing.T) {
	for _, patient := range []bool{true, false} { // earlier releases never are
		w := lossyUnit(t, 64000, 1)
		holder, asker := w.all[0], w.all[1]
		key := holder.write(Receipt, 220)
		w.run(time.Minute)
		frame := frameOf(asker.seq+1, record{kind: kindWant, class: Receipt, to: holder.cfg.Self, seq: holder.seq, requests: []request{{key: key}}})
		if patient {
			frame[0] |= flagPatient
		}
		if err := holder.Receive(w.now, w.now, asker.cfg.Self, frame); err != nil {
			t.Fatal(err)
		}
		if waits := holder.out.find(key).due > w.now; waits != patient {
			t.Errorf("the answer waits = %v, want %v", waits, patient)
		}
	}
}

func TestTheLateReceiptOfAFlashDoesNotWaitForABeacon(t *testing.T) {
	const size = 220
	for name, produce := range map[string]func(reader *station) Key{
		"after a login": func(reader *station) Key {
			reader.UrgentOpened(reader.w.now)
			return reader.write(Receipt, size)
		},
		"from behind a bridge": func(bridge *station) Key {
			it := bridge.w.invent(Key(bridge.w.rand.Uint64()), Receipt, size)
			it.Own, bridge.got[it.Key] = true, bridge.w.now
			bridge.Add(bridge.w.now, it)
			bridge.poll()
			return it.Key
		},
	} {
		for seed := range uint64(10) {
			for lost, most := range map[bool]time.Duration{false: 3500 * time.Millisecond, true: 15 * sec} {
				w := newWorld(t, radio{nodes: 8, bps: 9600, loss: .1}, seed)
				w.run(time.Minute)
				w.all[0].writeFlash(flashSize)
				w.run(4 * time.Minute)
				w.loss = 0
				if lost {
					w.loseNext(1, 0)
				}
				if took := w.await(time.Hour, produce(w.all[1])); took > most {
					t.Errorf("%s, seed %d, first copy lost = %v: the receipt took %v, want at most %v", name, seed, lost, took, most)
				}
			}
		}
	}
}

func TestOnlyNodesOnTheWayToTheAuthorCollectReceipts(t *testing.T) {
	for chain, want := range map[bool][]bool{false: {true, false, false, false}, true: {true, true, true, false}} {
		w := newWorld(t, radio{nodes: 4, bps: 64000, chain: chain}, 1)
		w.run(time.Minute)
		w.await(10*sec, w.all[0].writeFlash(flashSize))
		var got []bool
		for _, s := range w.all {
			got = append(got, s.asksPromptly(w.now, Receipt))
		}
		if !slices.Equal(got, want) {
			t.Errorf("chain = %v: stations ask promptly = %v, want %v", chain, got, want)
		}
	}
}

func TestAFlashForAnAbsentReaderLeavesTheOthersPatient(t *testing.T) {
	w := lossyUnit(t, 64000, 1)
	w.all[0].writeFlash(flashSize)
	impatient := func() (stations []int) {
		for _, s := range w.all {
			s.in.arrivals = recent[arrival]{} // as after many other items
			if !s.patient(w.now) {
				stations = append(stations, s.index)
			}
		}
		return stations
	}
	w.run(5 * time.Minute)
	if got := impatient(); !slices.Equal(got, []int{0}) {
		t.Errorf("impatient stations after five minutes = %v, want only the author", got)
	}
	w.run(awaitTime)
	if got := impatient(); len(got) > 0 {
		t.Errorf("impatient stations after an hour = %v, want none", got)
	}
}

func TestAnAuthorCollectsReceiptsUnderANewSecret(t *testing.T) {
	w := lossyUnit(t, 64000, 1)
	author := w.all[0]
	flash, _ := author.item(author.writeFlash(flashSize))
	flash.Key++ // a new secret changes all keys
	author.Reset(w.now, []Item{flash})
	if !author.asksPromptly(w.now, Receipt) {
		t.Error("the author does not ask promptly for receipts, want it to")
	}
}

func TestANodeInRadioSilenceGetsPositions(t *testing.T) {
	w := newWorld(t, radio{nodes: 8, bps: 64000, loss: .1}, 1)
	w.run(time.Minute)
	listener := w.all[7]
	w.apart = func(from, _ int) bool { return from == listener.index }
	w.run(time.Minute)
	const positions = 500
	missed := 0
	for i := range positions {
		key := w.all[i%7].write(Live, 218)
		w.after(30*sec, func() {
			if !listener.has(key) {
				missed++
			}
		})
		w.run(4 * sec)
	}
	w.run(30 * sec)
	if most := positions / 50; missed > most {
		t.Errorf("the listener has missed %d of %d positions, want at most %d", missed, positions, most)
	}
	w.apart = nil
	w.run(time.Minute)
	if w.all[0].near.mayListenSilently(w.now) {
		t.Error("positions are still sent twice after the listener's return, want once")
	}
}

func TestReceiptsCatchUpAfterAPartition(t *testing.T) {
	var took []time.Duration
	for seed := range uint64(10) {
		w := newWorld(t, radio{nodes: 8, bps: 64000, loss: .1}, seed)
		w.apart = func(a, b int) bool { return a/4 != b/4 }
		var keys []Key
		for i := range 400 { // they go on after the merge
			w.after(time.Duration(i)*3*sec, func() { keys = append(keys, w.all[i%8].write(Receipt, 220)) })
		}
		w.run(10 * time.Minute)
		w.apart = nil
		took = append(took, w.await(10*time.Minute, keys...))
	}
	if got, most := slices.Max(took), 2*time.Minute; got > most {
		t.Errorf("all had all receipts after %v at worst, want at most %v", got, most)
	}
}
