package memory

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestSlotsLimitJobsOnlyUnderASmallCap(t *testing.T) {
	defer process.Store(process.Load())
	for limit, want := range map[int64]int32{256e6: 2, smallCap: 10} {
		process.Store(newBudget(limit))
		synctest.Test(t, func(t *testing.T) {
			slots, finish := make(Slots, 2), make(chan error)
			var begun atomic.Int32
			for range 10 {
				go slots.Do(t.Context(), func() error { begun.Add(1); return <-finish })
			}
			if synctest.Wait(); begun.Load() != want {
				t.Errorf("%d jobs run under a cap of %d", begun.Load(), limit)
			}
			ended, cancel := context.WithCancel(t.Context())
			cancel()
			if err := slots.Do(ended, func() error { return nil }); (err != nil) != Small() {
				t.Errorf("a cancelled job under a cap of %d: %v", limit, err)
			}
			close(finish)
			if synctest.Wait(); begun.Load() != 10 {
				t.Errorf("only %d jobs got a slot", begun.Load())
			}
		})
	}
}
