package broadcast

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/tier"
)

const sec = time.Second

type outcome struct {
	text, flash, position []time.Duration
	photo                 time.Duration
	air                   int
}

func p95(d []time.Duration) time.Duration {
	slices.Sort(d)
	return d[len(d)*95/100].Round(10 * time.Millisecond)
}

// work plays six minutes of positions, texts and receipts; with events also a photo, a
// partition and new keys on both sides of it.
func (w *world) work(events bool, o *outcome) {
	w.stock(200, w.all...)
	w.run(60 * sec)
	start, air := w.now, w.air
	type message struct {
		key  Key
		by   int
		at   Time
		list *[]time.Duration
	}
	var sent []message
	every := func(first, period time.Duration, do func()) {
		for at := first; at < 360*sec; at += period {
			w.after(at, do)
		}
	}
	replace := func(s *station, class Class, size int, period time.Duration, list *[]time.Duration) {
		var last Key
		every(time.Duration(w.rand.Int64N(int64(period))), period, func() {
			s.Purge(last, Secret{})
			if last = s.write(class, size); list != nil {
				sent = append(sent, message{last, s.index, w.now, list})
			}
		})
	}
	for _, s := range w.all {
		replace(s, Live, 201, 30*sec, &o.position)
		replace(s, Receipt, 329, max(20*sec, time.Duration(w.nodes)*800*8*33*sec/time.Duration(w.bps)), nil)
	}
	write := func(class Class, list *[]time.Duration) func() {
		return func() {
			s := w.all[w.rand.IntN(w.nodes)]
			sent = append(sent, message{s.write(class, 329), s.index, w.now, list})
		}
	}
	every(5*sec, 25*sec, write(Mail, &o.text))
	every(40*sec, 60*sec, write(Urgent, &o.flash))
	far := func(i int) bool { return events && i >= w.nodes-w.nodes*3/8 }
	var photo []Key
	if events {
		w.after(122*sec, func() { photo = w.all[1].share(200_000) })
		w.after(179*sec, func() { w.apart = func(a, b int) bool { return far(a) != far(b) } })
		w.after(194*sec, func() {
			for range 6 {
				w.all[0].write(Mail, 1850)
			}
		})
		w.after(270*sec, func() { w.apart = nil })
	}
	w.run(360 * sec)
	o.air = max(o.air, int((w.air-air)*100/(360*sec)))
	w.run(90 * sec)
	for _, s := range w.all {
		for _, m := range sent {
			if far(s.index) != far(m.by) && m.at >= start+179*sec && m.at < start+270*sec {
				if m.at = start + 270*sec; m.list == &o.position {
					continue
				}
			}
			got, ok := s.got[m.key]
			if !ok {
				if got = w.now; m.list != &o.position {
					w.t.Errorf("station %d never got a message", s.index)
				}
			}
			if s.index != m.by {
				*m.list = append(*m.list, got-m.at)
			}
		}
		for _, key := range photo {
			if o.photo = max(o.photo, s.got[key]-start-122*sec); !s.has(key) {
				o.photo = time.Hour
			}
		}
	}
}

func TestAUnitAtWork(t *testing.T) {
	tier.Slow(t)
	for _, c := range []struct {
		radio
		text, flash, photo time.Duration
		air                int
	}{
		{radio{nodes: 8, bps: 256000, loss: .05}, 5 * sec, 4 * sec, 20 * sec, 10},
		{radio{nodes: 8, bps: 64000, loss: .1}, 2 * sec, sec, 0, 10},
		{radio{nodes: 8, bps: 64000, loss: .1}, 12 * sec, 10 * sec, 75 * sec, 35},
		{radio{nodes: 5, bps: 64000, loss: .1, chain: true}, 12 * sec, 6 * sec, 260 * sec, 60},
		{radio{nodes: 30, bps: 64000, loss: .1}, 3 * sec, sec, 0, 40},
		{radio{nodes: 8, bps: 9600, loss: .1}, 5 * sec, 2 * sec, 0, 40},
		{radio{nodes: 8, bps: 9600, loss: .1}, 60 * sec, 30 * sec, time.Hour, 90},
		{radio{nodes: 30, bps: 64000, loss: .1}, 30 * sec, 20 * sec, 260 * sec, 70},
		{radio{nodes: 8, bps: 64000, loss: .3}, 20 * sec, 20 * sec, 260 * sec, 60},
		{radio{nodes: 8, bps: 64000, loss: .1, keying: 50 * time.Millisecond}, 15 * sec, 10 * sec, 200 * sec, 60},
		{radio{nodes: 8, bps: 64000, loss: .1, frame: MinFrame}, 20 * sec, 10 * sec, 320 * sec, 70},
	} {
		t.Run(fmt.Sprintf("%v,events=%t", c.radio, c.photo > 0), func(t *testing.T) {
			var o outcome
			var w *world
			for seed := range uint64(max(1, 24/c.nodes)) {
				w = newWorld(t, c.radio, seed)
				w.work(c.photo > 0, &o)
			}
			t.Logf("p95: text %v, FLASH %v, position %v; photo %v; air %d %%; queue %v; %d frames, bytes by record %v",
				p95(o.text), p95(o.flash), p95(o.position), o.photo.Round(sec), o.air, w.longestWait.Round(time.Millisecond), w.frames, w.bytes)
			if p95(o.text) > c.text || p95(o.flash) > c.flash || o.photo > c.photo || o.air > c.air {
				t.Errorf("want text %v, FLASH %v, photo %v, air %d %%", c.text, c.flash, c.photo, c.air)
			}
		})
	}
}

func TestSameSeedSameFrames(t *testing.T) {
	frames := func(seed uint64) []byte {
		w := newWorld(t, radio{nodes: 4, bps: 64000, loss: .2}, seed)
		w.work(true, &outcome{})
		return w.log.Sum(nil)
	}
	if first := frames(1); !bytes.Equal(first, frames(1)) || bytes.Equal(first, frames(2)) {
		t.Error("the frames do not follow from the seed")
	}
}

func TestAFileIsSentOnceAndRepairedOnce(t *testing.T) {
	for loss, most := range map[float64]int{0: 203_000, .1: 290_000} {
		w := newWorld(t, radio{nodes: 8, bps: 64000, loss: loss}, 1)
		w.run(30 * sec)
		w.await(75*sec, w.all[0].share(200_000)...)
		if got := w.bytes[kindSymbols]; got > most+2000 {
			t.Errorf("loss %v: %d bytes for seven receivers of 200,000", loss, got)
		}
	}
}

func TestFilesFinishOneAfterAnother(t *testing.T) {
	for seed := range uint64(3) {
		w := newWorld(t, radio{nodes: 5, bps: 19200, loss: .1}, seed)
		w.run(30 * sec)
		var files [][]Key
		for _, s := range w.all {
			files = append(files, s.share(50_000))
		}
		for _, s := range w.all {
			s.Fetch(w.now, File, slices.DeleteFunc(slices.Concat(files...), s.has))
		}
		const one = 50_000 * 8 * sec / 19200
		first := w.await(time.Hour, files[0]...)
		all := first + w.await(12*one, slices.Concat(files...)...)
		if first > all*3/5 { // the sender of the first fetches the second meanwhile
			t.Errorf("seed %d: the first file took %v, and all five %v", seed, first, all)
		}
	}
}

func TestAFileWithoutHolderHoldsUpNoOther(t *testing.T) {
	w := newWorld(t, radio{nodes: 3, bps: 64000}, 1)
	w.run(30 * sec)
	lost, kept := w.all[0].share(200_000), w.all[1].share(50_000)
	w.all[2].Fetch(w.now, File, slices.Concat(lost, kept))
	w.all[1].refuses = func(Key) bool { return true }
	w.run(5 * sec)
	clear(w.all[0].got)
	w.await(time.Minute, kept...)
}

func TestKeyingIsMeasured(t *testing.T) {
	for _, r := range []radio{{bps: 9600, keying: 300 * time.Millisecond}, {bps: 256000, keying: 100 * time.Millisecond}, {bps: 9600}, {bps: 256000}} {
		r.nodes, r.loss = 6, .1
		w := newWorld(t, r, 1)
		w.work(false, &outcome{})
		for _, s := range w.all {
			short := r.keying + (40+testOverhead)*8*sec/time.Duration(r.bps)
			if got := s.meter.air(40); got < short*2/3 || got > short*3/2+minKeying {
				t.Errorf("%v: station %d assumes %v for a frame of %v", r, s.index, got, short)
			}
		}
	}
}

func TestAnUrgentMessageDoesNotWaitForNeighbours(t *testing.T) {
	w := newWorld(t, radio{nodes: 5, bps: 2400, keying: 300 * time.Millisecond}, 1)
	before, after := w.invent(1, Urgent, 330), w.invent(2, Urgent, 330)
	before.Own, before.Confirm, after.Own, after.Confirm = true, true, true, true
	s := w.all[0]
	s.got[1], s.got[2] = 0, 0
	s.Reset(0, []Item{before})
	s.Add(0, after)
	w.await(10*sec, before.Key, after.Key)
}

func TestARetryReachesANeighbourThatCameAfterThePush(t *testing.T) {
	w := newWorld(t, radio{nodes: 2, bps: 32000}, 1)
	w.apart = func(int, int) bool { return true }
	s, it := w.all[0], w.invent(1, Urgent, 330)
	it.Own, it.Confirm, s.got[1] = true, true, 0
	s.Add(0, it)
	w.run(5 * sec)
	w.apart, w.deaf = nil, func(from, _ int) bool { return from == 0 }
	w.run(15 * sec)
	s.Retry(w.now, it.Key, false)
	s.poll()
	w.await(10*sec, it.Key)
}

// A holder's next symbols may be ones that the receiver has: it has restarted, or relays
// have used up the code. The one that is missing can be a hundred requests away.
func TestRepairGetsPastKnownSymbols(t *testing.T) {
	w := newWorld(t, radio{nodes: 2, bps: 64000}, 1)
	w.run(30 * sec)
	key := w.all[0].share(blockSize)[0]
	part := newDecoder(blockSize)
	part.add(0, 0, w.bodies[key][:blockSize-symbolSize])
	w.all[1].in.find(key).part = part
	w.await(30*sec, key)
	if got := w.bytes[kindSymbols]; got > 2*blockSize {
		t.Errorf("%d bytes for one symbol", got)
	}
}

func TestOldMailIsReconciled(t *testing.T) {
	for _, c := range []struct{ common, each, frame int }{{5000, 3, 0}, {5000, 200, 0}, {0, 600, 0}, {500, 40, MinFrame}} {
		w := newWorld(t, radio{nodes: 4, bps: 64000, loss: .1, frame: c.frame}, 1)
		w.stock(c.common, w.all...)
		keys := slices.Concat(w.stock(c.each, w.all[0]), w.stock(c.each, w.all[1:]...))
		floor := time.Duration(len(keys)) * 330 * sec / 8000
		t.Log(c, w.await(40*sec+4*floor, keys...), w.air, floor, w.bytes)
	}
}

// Each node has a message that nobody else has, as after an outage of the whole channel.
func TestScatteredMailDoesNotWaitForBeacons(t *testing.T) {
	var took []time.Duration
	for seed := range uint64(12) {
		w := newWorld(t, radio{nodes: 16, bps: 9600, loss: .1}, seed)
		w.stock(50, w.all...)
		var keys []Key
		for _, s := range w.all {
			keys = append(keys, w.stock(1, s)...)
		}
		took = append(took, w.await(20*time.Minute, keys...))
	}
	if slices.Sort(took); took[len(took)/2] > 90*sec {
		t.Errorf("all had all after %v", took)
	}
}

func TestALastingDifferenceCostsLittle(t *testing.T) {
	w := newWorld(t, radio{nodes: 4, bps: 64000, loss: .1}, 1)
	refused := w.stock(500, w.all[1:]...)
	w.all[0].refuses = func(key Key) bool { return slices.Contains(refused, key) }
	w.run(10 * time.Minute)
	before := w.air
	for range 20 {
		w.run(30*sec - w.await(30*sec, w.all[1].write(Mail, 300)))
	}
	if air := w.air - before; air > 30*sec {
		t.Errorf("%v of ten minutes on the air", air)
	}
}

func TestAPurgeReachesWhoWasAway(t *testing.T) {
	w := newWorld(t, radio{nodes: 5, bps: 64000, loss: .1, chain: true}, 1)
	key := w.all[0].write(Mail, 300)
	w.await(time.Minute, key)
	w.apart = func(a, b int) bool { return a == 0 || b == 0 }
	w.all[4].Purge(key, Secret{})
	w.run(5 * time.Minute)
	w.apart = nil
	w.run(time.Minute)
	for _, s := range w.all {
		if !s.purged[key] {
			t.Errorf("station %d still holds the item", s.index)
		}
	}
}

func TestCustodyNeedsAStatement(t *testing.T) {
	w := newWorld(t, radio{nodes: 2, bps: 64000}, 1)
	w.run(30 * sec)
	w.all[1].refuses = func(Key) bool { return true }
	key := w.all[0].write(Mail, 300)
	if w.run(time.Minute); len(w.all[0].carried) > 0 {
		t.Fatal("custody of a refused item")
	}
	w.all[1].refuses = nil
	if w.run(3 * time.Minute); len(w.all[0].carried[key]) != 1 {
		t.Errorf("custody at %v", w.all[0].carried[key])
	}
}

func TestTheRateIsFollowed(t *testing.T) {
	tier.Slow(t)
	for _, c := range []struct {
		from, to int
		most     time.Duration
	}{{256000, 32000, 130 * sec}, {9600, 256000, 45 * sec}, {256000, 9600, 540 * sec}} {
		for seed := range uint64(3) {
			w := newWorld(t, radio{nodes: 8, bps: c.from, loss: .1}, seed)
			w.run(time.Minute)
			keys := w.all[0].share(200_000)
			w.run(sec)
			w.bps = c.to
			took := w.await(c.most, keys...)
			t.Log(c, took, w.longestWait, w.all[0].meter.rate*8)
			if m := &w.all[0].meter; m.differs(int64(c.to/8), 35) || c.to > 9600 && w.longestWait > 20*sec {
				t.Errorf("%v: the sender assumes %d bit/s, and frames waited %v", c, m.rate*8, w.longestWait)
			}
		}
	}
}

func TestAnIdleChannelIsMeasured(t *testing.T) {
	for _, bps := range []int{9600, 512000} {
		w := newWorld(t, radio{nodes: 4, bps: 64000, loss: .1}, 1)
		w.bps = bps
		w.run(4 * time.Minute)
		for _, s := range w.all {
			if s.meter.differs(int64(bps/8), 35) {
				t.Errorf("station %d assumes %d bit/s of %d", s.index, s.meter.rate*8, bps)
			}
		}
	}
}

func TestAStrayEstimateIsDropped(t *testing.T) {
	w := newWorld(t, radio{nodes: 5, bps: 256_000}, 1)
	w.run(2 * time.Minute)
	for _, s := range w.all {
		s.probe = never
	}
	stray := &w.all[0].meter
	rate := stray.rate
	stray.adopt(rate / 4)
	w.run(10 * sec)
	for _, s := range w.all {
		if s.meter.differs(rate, 25) {
			t.Errorf("node %d estimates %d B/s, want about %d", s.index, s.meter.rate, rate)
		}
	}
}

func TestAMissedConfirmationIsAskedForWithTheNextBeacon(t *testing.T) {
	w := newWorld(t, radio{nodes: 5, bps: 32_000}, 1)
	w.run(time.Minute)
	for range 5 {
		n := w.all[0].near.all[0]
		w.all[0].confirm(n, false)
		w.run(2*w.all[0].interval(w.now) + sec)
		if !n.confirmed {
			t.Fatal("the neighbour is still unconfirmed after two beacons")
		}
	}
}

func TestFlashOvertakesAndFilesKeepAShare(t *testing.T) {
	for sender := range 2 {
		w := newWorld(t, radio{nodes: 4, bps: 64000}, 1)
		w.run(30 * sec)
		var last Key
		for range 600 {
			last = w.all[0].write(Mail, 2000)
		}
		w.await(100*sec, w.all[sender].share(40_000)...)
		w.await(sec, w.all[sender].write(Urgent, 300))
		if w.all[2].has(last) {
			t.Error("the backlog was through already")
		}
	}
}

func TestFalseSymbolsDoNotKeepAnItemOut(t *testing.T) {
	for seed := range uint64(8) {
		w := newWorld(t, radio{nodes: 3, bps: 64000, loss: .1}, seed)
		it := w.invent(77, Mail, 4000)
		for _, s := range w.all[:2] {
			s.got[it.Key] = 0
			s.hold(0, it)
		}
		w.all[0].lies = true
		w.await(2*time.Minute, it.Key)
	}
}

func frameOf(seq uint16, records ...record) []byte {
	b := newBuilder(1400)
	for _, r := range records {
		b.add(r)
	}
	header{seq: seq, interval: 5}.put(b.buf)
	return b.buf
}

func TestAMemberThatTricklesSymbolsLosesItsTurn(t *testing.T) {
	for _, sizes := range [][]int{{maxBody}, {4000, 5000}} {
		w := newWorld(t, radio{nodes: 2, bps: 64000}, 1)
		victim, holder := w.all[0], w.all[1]
		w.run(30 * sec)
		it := w.invent(77, Mail, 3000)
		for i := range 2000 {
			w.after(time.Duration(i)*sec, func() {
				symbol := record{kind: kindSymbols, class: Mail, key: it.Key, size: sizes[i%len(sizes)], index: uint8(i % 128), data: make([]byte, symbolSize)}
				symbol.block = uint8(i / 128 % blocksOf(symbol.size))
				if err := victim.Receive(w.now, w.now, 2, frameOf(uint16(i), record{kind: kindEcho, to: victim.cfg.Self}, symbol)); err != nil {
					t.Fatal(err)
				}
				victim.poll()
			})
		}
		w.run(sec)
		it.Own, holder.got[it.Key] = true, w.now
		holder.Add(w.now, it)
		holder.poll()
		w.await(6*time.Minute, it.Key)
	}
}

type purgeCounter struct {
	Host
	calls int
}

func (c *purgeCounter) Purge(Key, Secret) { c.calls++ }

// The host reads the whole bundle to check a purge key.
func TestFalsePurgeKeysCostBoundedReading(t *testing.T) {
	w := newWorld(t, radio{nodes: 1, bps: 1_000_000}, 1)
	victim := w.all[0]
	host := &purgeCounter{Host: victim}
	victim.host = host
	purges := slices.Repeat([]record{{kind: kindPurge, key: victim.write(Large, 60_000), data: make([]byte, 16)}}, 45)
	for i := range 1000 {
		w.run(10 * time.Millisecond)
		if err := victim.Receive(w.now, w.now, 2, frameOf(uint16(i), purges...)); err != nil {
			t.Fatal(err)
		}
	}
	if host.calls == 0 || host.calls*60_000 > 30<<20 {
		t.Errorf("%d reads in ten seconds", host.calls)
	}
}

func TestAFloodingMemberCostsBoundedWork(t *testing.T) {
	w := newWorld(t, radio{nodes: 3, bps: 64000}, 1)
	victim := w.all[0]
	large := victim.write(Urgent, 60_000)
	w.await(time.Minute, large)
	flood := func(seq uint16) {
		self, bogus := victim.cfg.Self, []Key{Key(w.rand.Uint64()), Key(w.rand.Uint64())}
		frame := frameOf(seq,
			record{kind: kindWant, to: self, seq: victim.seq, requests: []request{{key: large}}},
			record{kind: kindHave, keys: bogus},
			record{kind: kindSymbols, key: bogus[0], size: maxBody, data: make([]byte, symbolSize)},
			record{kind: kindSums, to: self, span: allKeys, keys: bogus},
			record{kind: kindEcho, to: self, seq: victim.seq - 100, size: 60000, rate: 1})
		if err := victim.Receive(w.now, w.now, 2, frame); err != nil {
			t.Fatal(err)
		}
		victim.poll()
	}
	for i := range 3000 {
		w.after(time.Duration(i)*200*time.Millisecond, func() { flood(uint16(i)) })
	}
	w.run(7 * time.Minute)
	w.await(time.Minute, victim.write(Mail, 300), w.all[1].write(Mail, 3000))
	partial := 0
	for _, x := range victim.in.wants {
		if x.part != nil {
			partial += x.part.size
		}
	}
	if len(victim.in.wants) > maxWants || partial > maxPartial {
		t.Errorf("%d wants with %d bytes", len(victim.in.wants), partial)
	}
}

func FuzzReceive(f *testing.F) {
	self := newWorld(f, radio{nodes: 2, bps: 64000}, 1).all[0].cfg.Self
	for _, r := range []record{
		{kind: kindWhole, key: 2, note: []byte{1}, data: []byte("body")},
		{kind: kindSymbols, key: 2, size: 100, index: 255, data: make([]byte, 2*symbolSize)},
		{kind: kindHave, class: Kept, keys: []Key{1, 2}},
		{kind: kindWant, to: self, requests: []request{{1, []byte{3}}}},
		{kind: kindPurge, key: 1, data: make([]byte, 16)},
		{kind: kindDigest, words: make([]uint32, setCount)},
		{kind: kindSums, to: self, span: 5, keys: []Key{1, 2, 3}},
		{kind: kindList, to: self, span: allKeys, keys: []Key{2}},
		{kind: kindNeighbours, unsure: 1, words: []uint32{uint32(self)}},
		{kind: kindEcho, to: self, size: 900, rate: 100},
		{kind: kindConfirm, key: 1, words: []uint32{uint32(self)}},
	} {
		f.Add(frameOf(1, r))
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		w := newWorld(t, radio{nodes: 2, bps: 64000}, 1)
		s := w.all[0]
		s.got[1] = 0
		s.hold(0, w.invent(1, Urgent, 2000))
		if s.Receive(0, 0, 2, frame) != nil && len(s.near.all) > 0 {
			t.Fatal("a malformed frame made a neighbour")
		}
		w.await(time.Minute, s.write(Mail, 100))
	})
}
