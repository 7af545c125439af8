package broadcast

import (
	"testing"
	"time"

	"outrider/mesh/sim/air"
)

func TestAnAirLogForgetsAfterAnHour(t *testing.T) {
	var l airLog
	l.add(0, time.Second)
	l.add(45*minute, 2*time.Second)
	for _, c := range []struct{ now, span, want time.Duration }{
		{45 * minute, time.Hour, 3 * time.Second},
		{45 * minute, 30 * minute, 2 * time.Second},
		{61 * minute, time.Hour, 2 * time.Second},
		{5 * time.Hour, time.Hour, 0},
	} {
		if got := l.within(c.now, c.span); got != c.want {
			t.Errorf("within(%v, %v) = %v, want %v", c.now, c.span, got, c.want)
		}
	}
	l.add(5*time.Hour, time.Second)
	if got, want := l.within(5*time.Hour, time.Hour), time.Second; got != want {
		t.Errorf("after a long pause the log has %v, want %v", got, want)
	}
}

// twoRelays returns four stations without loss. The first and the last hear only the other two.
func twoRelays(t *testing.T, seed uint64) *world {
	w := newBand(t, band{nodes: 4, lora: air.LongFast, duty: 50, reach: 2}, seed)
	w.run(2 * time.Hour)
	return w
}

func TestAMessageIsRelayedWhicheverRelayMissesIt(t *testing.T) {
	for deaf := 1; deaf <= 2; deaf++ {
		for seed := range uint64(5) {
			w := twoRelays(t, seed)
			w.apart = func(a, b int) bool { return a == deaf || b == deaf }
			key := w.all[0].write(Mail, textSize)
			w.run(15 * sec)
			if !w.all[3].has(key) {
				t.Errorf("seed %d: without station %d the message has not crossed two hops, want that within 15 s", seed, deaf)
			}
		}
	}
}

func TestAStandInIsSilentIfTheRelayIsHeard(t *testing.T) {
	w := twoRelays(t, 1)
	const texts = 10
	for range texts {
		w.await(minute, w.all[0].write(Mail, textSize))
		w.run(10 * minute)
	}
	// A beacon may collide with a copy.
	if got, most := w.bytes[kindBundle]/textSize, 2*texts+2; got > most {
		t.Errorf("%d copies of %d texts were sent, want at most %d", got, texts, most)
	}
}

func TestABurstStrainsTheRelaysAndTheirNeighboursForAnHour(t *testing.T) {
	w := twoRelays(t, 1)
	var keys []Key
	w.every(8*sec, 16*minute, func() { keys = append(keys, w.all[1+len(keys)%2].write(Mail, textSize)) })
	w.every(16*sec, 16*minute, func() { keys = append(keys, w.all[0].write(Mail, textSize)) })
	w.run(30 * minute)
	relay, leaf := w.all[1], w.all[3]
	if got, want := leaf.budget.strain, fullStrain; got != want || leaf.budget.ownStrain != 0 {
		t.Errorf("beside spent relays the strain is %d and the own strain %d, want %d and 0", got, leaf.budget.ownStrain, want)
	}
	// The relays' first frames leave their hour in 30 minutes.
	if got := relay.Stats(w.now).Wait; got < 25*minute || got > 40*minute {
		t.Errorf("a relay expects to wait %v, want about 30 min", got)
	}
	if got, least := leaf.Stats(w.now).Wait, 5*minute; got < least {
		t.Errorf("a node behind the relays expects to wait %v, want at least %v", got, least)
	}
	w.await(minute, leaf.write(Urgent, textSize))
	w.await(3*time.Hour, keys...)
	w.run(2 * time.Hour)
	for _, s := range w.all {
		if wait := s.Stats(w.now).Wait; wait != 0 || s.budget.strain != 0 {
			t.Errorf("after the burst station %d has strain %d and expects to wait %v, want neither", s.index, s.budget.strain, wait)
		}
	}
}

func TestARelayedFlashOvertakesTheTextsOfItsRelay(t *testing.T) {
	for seed := range uint64(10) {
		w := newBand(t, band{nodes: 5, lora: air.LongFast, duty: 100, reach: 1}, seed)
		w.run(2 * time.Hour)
		relay, from := w.all[2], w.all[1]
		for range 20 {
			relay.write(Mail, textSize)
		}
		w.run(5 * sec)
		flash := w.invent(Key(w.rand.Uint64()), Urgent, textSize)
		relay.hear(from.cfg.Self, packetOf(false, record{kind: kindBundle, class: Urgent, note: []byte{1}, data: w.bodies[flash.Key]}))
		before := relay.seq
		for start := w.now; !relay.out.hasSent(flash.Key) && w.now < start+minute; {
			w.run(100 * time.Millisecond)
		}
		// One text may go while the FLASH is written to disk, and one frame in five is kept for feedback.
		if got, most := relay.seq-before, uint16(3); got > most || !relay.out.hasSent(flash.Key) {
			t.Errorf("seed %d: the FLASH was not among the relay's next %d frames; it has sent %d", seed, most, got)
		}
	}
}

func TestPrekeysCrossBesideAStrainedRelay(t *testing.T) {
	w := newBand(t, band{nodes: 5, lora: air.LongFast, duty: 50, reach: 2}, 1)
	w.run(20 * minute)
	w.every(30*sec, 2*time.Hour, func() { w.all[2].write(Mail, textSize) })
	w.run(30 * minute)
	asker, holder := w.all[0], w.all[1]
	if got, want := asker.budget.strain, fullStrain; got != want {
		t.Fatalf("strain = %d, want %d", got, want)
	}
	prekey := w.invent(Key(w.rand.Uint64()), Control, textSize)
	holder.got[prekey.Key] = w.now
	holder.hold(w.now, prekey)
	w.run(45 * minute)
	if !asker.has(prekey.Key) {
		t.Error("a prekey has not reached a neighbour in 45 minutes, want it after two beacons")
	}
}

func TestSilentReadersKeepTheirRepetitions(t *testing.T) {
	w := newBand(t, band{nodes: 3, lora: air.LongFast, duty: 50}, 1)
	w.run(time.Hour)
	for _, s := range w.all[1:] {
		s.silent = w.now + 10*time.Hour
	}
	w.run(10 * minute)
	const texts = 8
	for range texts {
		w.all[0].write(Mail, textSize)
		w.run(2 * minute)
	}
	if got, want := w.bytes[kindBundle]/textSize, 3*texts; got != want {
		t.Errorf("%d copies of %d texts were sent, want %d", got, texts, want)
	}
}
