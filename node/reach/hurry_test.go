package reach

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

// hurried returns when a neighbour that has not answered for an hour is dialled, counted
// from the moment at which a call loses its way for the first of some times.
func hurried(t *testing.T, class cla.Class, times int) (after []time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		id := madeUpNode(1)
		r := newWorld(time.Second, id)
		r.dialer.class = class
		r.during(t, func() {
			time.Sleep(time.Hour + time.Millisecond)
			before, lost := len(r.dialled(id)), time.Now()
			for range times {
				r.dialer.hurry()
				time.Sleep(time.Second)
			}
			time.Sleep(10 * time.Minute)
			for _, at := range r.dialled(id)[before:] {
				after = append(after, at.Sub(lost))
			}
		})
	})
	return after
}

func TestACallThatLostItsWayIsDialledForWithoutAPause(t *testing.T) {
	after := hurried(t, cla.LAN, 1)
	if after[0] != 0 {
		t.Errorf("the first dial came after %v", after[0])
	}
	for i := 0; after[i] < hurryTime; i++ {
		if gap := after[i+1] - after[i]; gap < retryFirst || gap > retryFirst*3/2 {
			t.Fatalf("%v between two dials, %v after the loss", gap, after[i])
		}
	}
	if len(after) > 90 {
		t.Errorf("%d dials: the hurry did not end", len(after))
	}
}

func TestOnARadioALostWayEndsThePauseOnce(t *testing.T) {
	after := hurried(t, cla.Radio, 50)
	if after[0] != 0 || after[7] < hurryTime*3/4 {
		t.Errorf("dials after %v", after[:8])
	}
}

func TestHurryLeavesRoomForOtherDials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var absent []identity.NodeID
		for i := range 8 {
			absent = append(absent, madeUpNode(i+1))
		}
		const timeout = 5 * time.Second
		r := newWorld(time.Second, absent...)
		r.answer = func(ctx context.Context, _ identity.NodeID) error {
			select {
			case <-time.After(timeout):
			case <-ctx.Done():
			}
			return errNobody
		}
		dials := func() (n int) {
			for _, id := range absent {
				n += len(r.dialled(id))
			}
			return n
		}
		r.during(t, func() {
			r.dialer.hurry()
			for range 20 { // until the pauses of the others have grown
				time.Sleep(hurryTime / 2)
				r.dialer.hurry()
			}
			before := dials()
			time.Sleep(hurryTime)
			if n, all := dials()-before, len(absent)*int(hurryTime/timeout); n > all*2/3 {
				t.Errorf("%d dials in a minute, of %d that fit", n, all)
			}
		})
	})
}
