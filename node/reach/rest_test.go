package reach

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
)

func TestIdleDialerRestsExceptOnARadio(t *testing.T) {
	for class, want := range map[cla.Class]int32{cla.LAN: 30, cla.Radio: 120} {
		synctest.Test(t, func(t *testing.T) {
			r := newWorld(time.Second)
			r.dialer.class = class
			var passes atomic.Int32
			r.dialer.strays = func() []gossip.Neighbour { passes.Add(1); return nil }
			r.during(t, func() { time.Sleep(time.Minute - time.Millisecond) })
			if got := passes.Load(); got != want {
				t.Errorf("%v: passes in a minute = %d, want %d", class, got, want)
			}
		})
	}
}

func TestRestDelaysNoDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		id := madeUpNode(1)
		r := newWorld(time.Hour, id)
		r.answer = func(context.Context, identity.NodeID) error { return nil }
		r.during(t, func() {
			time.Sleep(time.Minute + 100*time.Millisecond)
			r.dialer.unfinished(id) // due in a second
			time.Sleep(time.Minute)
		})
		at := r.dialled(id)
		if got, want := at[len(at)-1].Sub(at[0]), 61500*time.Millisecond; got != want {
			t.Errorf("redialled after %v, want %v", got, want)
		}
	})
}
