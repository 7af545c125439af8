// Package sleep provides a delay that a context can interrupt, and aligns periodic work so that
// an idle node wakes rarely.
package sleep

import (
	"context"
	"time"
)

// For waits until d has elapsed or ctx has ended, and reports whether d elapsed. If both have
// already happened, the result can be either, so a loop that must stop at once also checks ctx.
func For(ctx context.Context, d time.Duration) (elapsed bool) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
