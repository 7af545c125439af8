package memory

import (
	"context"
	"errors"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

// small has 160 MiB to share.
func small(heap int64) *budget {
	b := newBudget(244 * mib)
	b.collect = func() int64 { return heap }
	return b
}

func must(release func(), err error) func() {
	if err != nil {
		panic(err)
	}
	return release
}

func TestSlowClientsCannotPreventALogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, start := small(0), time.Now()
		release := must(b.hold(t.Context(), 96*mib, 0))
		if _, err := b.hold(t.Context(), 1, holdWait); !errors.Is(err, ErrBusy) || time.Since(start) != holdWait {
			t.Errorf("one more hold: %v after %v", err, time.Since(start))
		}
		must(b.use(t.Context(), MaxJob))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := b.use(ctx, 1); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a job beyond the budget: %v", err)
		}
		time.AfterFunc(time.Second, release)
		must(b.hold(t.Context(), mib, holdWait))
		if release(); b.free() != 95*mib {
			t.Errorf("%d bytes are free", b.free())
		}
	})
}

func TestABorrowerWaitsForJobsAndYieldsToThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := small(30 * mib)
		time.AfterFunc(time.Second, must(b.use(t.Context(), MaxJob)))
		ctx, evict := context.WithCancel(t.Context())
		n, keep, err := b.borrow(ctx, 1<<30, evict)
		if n != 144*mib || err != nil {
			t.Fatal(n, err)
		}
		context.AfterFunc(ctx, func() { keep(mib) })
		must(b.hold(ctx, spareBytes, 0))
		start := time.Now()
		if must(b.use(t.Context(), MaxJob)); time.Since(start) != evictAfter {
			t.Errorf("the job waited for %v", time.Since(start))
		}
		before := b.free()
		if keep(0); before != 79*mib || b.free() != 80*mib {
			t.Errorf("%d bytes were free, then %d", before, b.free())
		}
	})
}

func TestALargeHeapLeavesLessToBorrow(t *testing.T) {
	if n, _, err := small(100*mib).borrow(t.Context(), 1<<30, nothing); n != 104*mib || err != nil {
		t.Error(n, err)
	}
}

func TestTheCollectorMakesRoomForChildren(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(128 * mib))
	defer process.Store(nil)
	SetCap(244 * mib)
	undo := OffHeap(140 * mib)
	during := debug.SetMemoryLimit(-1)
	if undo(); during != 64*mib || debug.SetMemoryLimit(-1) != 128*mib {
		t.Errorf("the soft limit was %d, and is %d", during, debug.SetMemoryLimit(-1))
	}
}
