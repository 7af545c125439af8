package coresync

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/bundle"
)

// 256 messages come to a core that is full for a day: few are sent in vain, and
// most are given back. When there is room again all go, of those that wait the
// most urgent first, then the smallest.
func TestCoreFullCostsLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, full := newSpaceGate(true), true
		var mu sync.Mutex
		var stored []spaceWaiter
		vain, back := 0, 0
		var all sync.WaitGroup
		for i := range 256 {
			w := spaceWaiter{size: 1000 + (i*37)%256}
			if i == 100 {
				w.precedence = bundle.Flash
			}
			all.Go(func() {
				for {
					if err := q.wait(t.Context(), &w); errors.Is(err, ErrFull) {
						mu.Lock()
						back++
						mu.Unlock()
						for q.isFull() { // as a node does
							time.Sleep(time.Minute)
						}
						continue
					} else if err != nil {
						t.Error(err)
						return
					}
					time.Sleep(time.Second) // the way there and back
					mu.Lock()
					if !full {
						stored = append(stored, w)
						mu.Unlock()
						q.done(&w, nil)
						return
					}
					vain++
					mu.Unlock()
					q.done(&w, ErrFull)
				}
			})
		}
		time.Sleep(24 * time.Hour)
		mu.Lock()
		full = false
		if most := 256 + int(24*time.Hour/fullRetryMax) + 10; vain > most || vain < 256+200 {
			t.Errorf("%d sent in vain, at most %d are expected", vain, most)
		}
		if back != 256-fullMaxWaiters {
			t.Errorf("%d were given back", back)
		}
		mu.Unlock()
		began := time.Now()
		all.Wait()
		if took := time.Since(began); took > fullRetryMax+3*time.Minute {
			t.Errorf("with room again it takes %v", took)
		}
		if stored[0].precedence != bundle.Flash || stored[1].size > stored[2].size || stored[2].size > stored[3].size {
			t.Errorf("first went %v", stored[:4])
		}
	})
}
