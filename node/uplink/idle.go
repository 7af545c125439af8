package uplink

import (
	"context"
	"sync"
	"time"

	"outrider/node/internal/base/sleep"
)

// maxIdle is the longest time for which a loop without work sleeps.
const maxIdle = 30 * time.Second

// An idler lets a periodic loop skip its ticks while it has no work. The zero value is ready for use.
type idler struct {
	once sync.Once
	work chan struct{}
}

func (r *idler) signal() chan struct{} {
	r.once.Do(func() { r.work = make(chan struct{}, 1) })
	return r.work
}

// wake ends the current or the next wait. Any goroutine may call it.
func (r *idler) wake() {
	select {
	case r.signal() <- struct{}{}:
	default:
	}
}

// wait returns at the first tick after a call of wake, or after maxIdle. Work that arrives in a
// burst is thus still handled together.
func (r *idler) wait(ctx context.Context, tick time.Duration) {
	began := time.Now()
	select {
	case <-r.signal():
		sleep.For(ctx, tick-time.Since(began)%tick)
	case <-time.After(sleep.Aligned(maxIdle)):
	case <-ctx.Done():
	}
}
