package clocks

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/wake"
	"outrider/offline/roster"
)

func TestChangesOfTheClockAreAnnounced(t *testing.T) {
	var ahead atomic.Int64
	for name, change := range map[string]func(*Clock){
		"nothing":     func(c *Clock) { c.Observe(time.Now().Add(-48 * time.Hour)) },
		"step":        func(*Clock) { ahead.Store(int64(time.Minute)) },
		"signed date": func(c *Clock) { c.Observe(time.Now()) },
		"GPS":         func(c *Clock) { c.Receive(time.Now().Add(48 * time.Hour)) },
		"NTP":         (*Clock).Vouch,
		"operator":    func(c *Clock) { c.Overrule(time.Now()) },
	} {
		synctest.Test(t, func(t *testing.T) {
			ahead.Store(0)
			now := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			c := New(roster.NewClock(now, time.Time{}), func() bool { return false }, Look)
			changed := c.Changed()
			time.AfterFunc(time.Second, func() { change(c) })
			ctx, stop := context.WithTimeout(t.Context(), Look+time.Second)
			defer stop()
			c.WatchSteps(ctx, false)
			if got, want := wake.Fired(changed), name != "nothing"; got != want {
				t.Errorf("%s: got announced %t, want %t", name, got, want)
			}
		})
	}
}

func TestKernelWatchLastsUntilItsContextEnds(t *testing.T) {
	ctx, stop := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer stop()
	if err := watchKernel(ctx, func() {}); !errors.Is(err, os.ErrClosed) {
		t.Errorf("got %v, want %v", err, os.ErrClosed)
	}
}
