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
