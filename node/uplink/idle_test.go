package uplink

import (
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/wake"
)

func TestIdlingEndsAtTheTickAfterWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r idler
		lasts := func(name string, want time.Duration) {
			began := time.Now()
			r.wait(t.Context(), time.Second)
			if got := time.Since(began); got != want {
				t.Errorf("%s: got a rest of %v, want %v", name, got, want)
			}
		}
		r.wake()
		lasts("work before the rest", time.Second)
		time.AfterFunc(4300*time.Millisecond, r.wake)
		lasts("work during the rest", 5*time.Second)
		lasts("no work", maxIdle)
	})
}

func TestMailboxesWithoutAFeedWaitForAnEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var plan, traffic wake.Signal
		for name, event := range map[string]func(){"plan": plan.Notify, "traffic": traffic.Notify} {
			began := time.Now()
			time.AfterFunc(time.Hour, event)
			awaitMailboxChange(t.Context(), plan.Next(), traffic.Next())
			if got := time.Since(began); got != time.Hour {
				t.Errorf("%s: got a wait of %v, want 1h", name, got)
			}
		}
	})
}
