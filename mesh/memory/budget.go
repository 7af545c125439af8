package memory

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

// A budget admits whoever fits, in no order. In a queue, a job that needs a small hold
// to finish would be stuck behind the job that waits for it.
type budget struct {
	size      int64
	softLimit int64        // of the runtime, as configured
	collect   func() int64 // frees garbage, and returns what the runtime still has

	mu                  sync.Mutex
	held, used, offHeap int64
	borrowers           map[*func()]bool
	released            chan struct{} // closed by the next release; nil while nobody waits
}

func newBudget(limit int64) *budget {
	return &budget{size: max(limit-programBytes-baseBytes, MaxJob+2*spareBytes), collect: collect, borrowers: map[*func()]bool{}}
}

func (b *budget) free() int64 { return b.size - b.held - b.used }

func (b *budget) use(ctx context.Context, n int64) (func(), error) {
	n = min(n, MaxJob)
	if err := b.take(ctx, &b.used, func() (int64, bool) { return n, n <= b.free() }); err != nil {
		return nil, err
	}
	b.collectFor(n)
	return b.releaser(&b.used, n), nil
}

func (b *budget) hold(ctx context.Context, n int64, wait time.Duration) (func(), error) {
	ctx, cancel := context.WithTimeoutCause(ctx, wait, ErrBusy)
	defer cancel()
	if err := b.take(ctx, &b.held, func() (int64, bool) { return n, n <= b.free() && b.held+n <= b.size-MaxJob }); err != nil {
		return nil, err
	}
	return b.releaser(&b.held, n), nil
}

func (b *budget) borrow(ctx context.Context, most int64, evict func()) (int64, func(int64), error) {
	var n, offHeap int64
	err := b.take(ctx, &b.used, func() (int64, bool) {
		n, offHeap = min(most, b.free()-spareBytes), b.offHeap
		if n < most && b.used > 0 {
			return 0, false // there will be more when the jobs have ended
		}
		b.borrowers[&evict] = true
		return n, true
	})
	if err != nil {
		return 0, nil, err
	}
	reserved := n
	// Caches and indexes may have outgrown baseBytes.
	n = max(0, min(n, b.size+baseBytes-spareBytes-offHeap-b.collectFor(n)))
	return n, func(keep int64) {
		b.mu.Lock()
		delete(b.borrowers, &evict)
		surplus := max(0, reserved-keep)
		reserved -= surplus
		b.mu.Unlock()
		b.releaser(&b.used, surplus)()
	}, nil
}

// take adds to an account as soon as fits, which is called with the lock held, says so.
func (b *budget) take(ctx context.Context, account *int64, fits func() (int64, bool)) error {
	var overdue <-chan time.Time
	b.mu.Lock()
	for {
		if n, ok := fits(); ok {
			*account += n
			b.mu.Unlock()
			return nil
		}
		if b.released == nil {
			b.released = make(chan struct{})
		}
		released := b.released
		b.mu.Unlock()
		if overdue == nil {
			overdue = time.Tick(evictAfter)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-released:
			b.mu.Lock()
		case <-overdue:
			b.mu.Lock()
			for evict := range b.borrowers {
				(*evict)()
			}
		}
	}
}

func (b *budget) releaser(account *int64, n int64) func() {
	return sync.OnceFunc(func() {
		b.collectFor(n)
		b.mu.Lock()
		defer b.mu.Unlock()
		*account -= n
		if b.released != nil {
			close(b.released)
			b.released = nil
		}
	})
}

// collectFor runs before and after work that takes much of the budget: the collector starts only
// after a large allocation, when the garbage and the new memory are both resident.
func (b *budget) collectFor(n int64) (left int64) {
	if n < b.size/4 {
		return 0
	}
	return b.collect()
}

func collect() int64 {
	debug.FreeOSMemory()
	s := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64() - s[1].Value.Uint64())
}

func (b *budget) addOffHeap(n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.offHeap += n
	debug.SetMemoryLimit(min(b.softLimit, baseBytes+max(0, b.size-b.offHeap-spareBytes)))
}
