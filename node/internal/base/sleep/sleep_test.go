package sleep

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestFor(t *testing.T) {
	for _, c := range []struct {
		name           string
		delay, timeout time.Duration
		wantElapsed    bool
		wantTime       time.Duration
	}{
		{"the delay elapses", time.Second, time.Hour, true, time.Second},
		{"the delay is negative", -time.Second, time.Hour, true, 0},
		{"the context ends first", time.Hour, time.Second, false, time.Second},
		{"the context has already ended", time.Hour, 0, false, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
				defer cancel()
				start := time.Now()
				if got := For(ctx, c.delay); got != c.wantElapsed {
					t.Errorf("For = %v, want %v", got, c.wantElapsed)
				}
				if got := time.Since(start); got != c.wantTime {
					t.Errorf("For returned after %v, want %v", got, c.wantTime)
				}
			})
		})
	}
}
