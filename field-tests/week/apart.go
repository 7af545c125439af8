package week

import "sync"

// A realTimePool runs functions on goroutines that were started outside the synctest bubble.
// Virtual time does not advance while a caller waits for such a function, so real disk I/O
// takes no virtual time.
type realTimePool chan func()

// newRealTimePool starts the workers. Call it, and later close, outside the bubble.
func newRealTimePool() realTimePool {
	a := make(realTimePool)
	for range poolWorkers {
		go func() {
			for f := range a {
				f()
			}
		}()
	}
	return a
}

// poolWorkers is how many calls run at once. It is large enough that one node's store never
// waits for another's.
const poolWorkers = 64

// do runs f on a worker and returns when f has finished. It waits on a mutex, because a channel
// made inside the bubble cannot be used outside it.
func (a realTimePool) do(f func()) {
	var done sync.Mutex
	done.Lock()
	a <- func() { defer done.Unlock(); f() }
	done.Lock()
}

func (a realTimePool) close() { close(a) }
