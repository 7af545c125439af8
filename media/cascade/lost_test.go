package cascade_test

import (
	"sync/atomic"
	"testing"
	"time"

	"outrider/media/cascade"
	"outrider/mesh/identity"
)

func TestC01ALinkIsMadeWhereNoWayIsLeft(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		w.chain(lan, 0, 1, 2)
		a, b := w.join(0), w.join(2)
		w.OnLost(func(identity.NodeID) { w.Link(w.nodes[0], w.nodes[2], lan) })
		pass(20 * time.Second)
		time.AfterFunc(3*time.Second, func() { w.Kill(w.nodes[1]) })
		a.talk(1, 12*time.Second)
		if gap := longestGap(b.of(cascade.Voice, 1), time.Now()); gap > 2*time.Second {
			t.Errorf("silent for %v", gap)
		}
	})
}

func TestNoWayIsLostByALinkBesideItOrByLeaving(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		w.chain(lan, 0, 1, 2, 3, 0)
		a, b := w.join(0), w.join(1)
		var lost atomic.Int32
		w.OnLost(func(id identity.NodeID) {
			if id == a.id {
				lost.Add(1)
			}
		})
		pass(20 * time.Second)
		w.Cut(w.nodes[2], w.nodes[3])
		a.talk(1, 5*time.Second)
		b.Leave()
		if pass(time.Minute); lost.Load() != 0 {
			t.Errorf("told %d times", lost.Load())
		}
	})
}
