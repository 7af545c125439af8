package broadcast

import (
	"testing"
	"time"
)

func TestARecheckGoesToMissingNodesAtOnce(t *testing.T) {
	for name, c := range map[string]struct {
		size                         int
		confirmed, pushWaits, atOnce bool
	}{
		"no neighbour hears this node":           {flashSize, false, false, true},
		"a search has queued the message again":  {flashSize, false, true, true},
		"a long message is still being pushed":   {2 * expressSize, false, true, false},
		"neighbours may still answer a question": {flashSize, true, false, false},
	} {
		w := settledUnit(t, 0, 1)
		s := w.all[0]
		w.deaf = func(int, int) bool { return true }
		key := s.writeFlash(c.size)
		w.run(time.Second)
		for _, n := range s.near.all {
			n.confirmed = c.confirmed
		}
		if c.pushWaits {
			it, _ := s.item(key)
			s.push(w.now, it, s.inRange(w.now), time.Second)
			if s.out.find(key) == nil {
				t.Fatal("the push is not queued")
			}
		}
		s.Retry(w.now, key, true)
		s.pollConfirm(w.now)
		if copies, _ := s.Redundant(); copies.Missing != c.atOnce {
			t.Errorf("%s: repeated for missing nodes = %t, want %t", name, copies.Missing, c.atOnce)
		}
	}
}

// Each frame has waited for a second behind copies that went to other nodes.
func TestRedundantFramesDoNotLowerTheRate(t *testing.T) {
	for flags, lowers := range map[uint8]bool{0: true, flagRedundant: false} {
		w := settledUnit(t, 0, 1)
		s, sender := w.all[0], w.all[1]
		before, sent := s.meter.rate, w.now
		for i := range Time(5) {
			b := newBuilder(sender.frameSize())
			b.add(record{kind: kindHave, class: Live, keys: make([]Key, 50)})
			at := sent + (i+1)*time.Second
			if err := s.Receive(at, at, sender.cfg.Self, sender.finish(sent, b, flags)); err != nil {
				t.Fatal(err)
			}
		}
		if got := s.meter.rate < before/2; got != lowers {
			t.Errorf("flags %#x: the rate has gone from %d to %d", flags, before, s.meter.rate)
		}
	}
}
