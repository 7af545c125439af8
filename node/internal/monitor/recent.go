package monitor

import (
	"sync"
	"time"
)

// cacheTimeFactor is how long a value is cached, as a multiple of the time taken to compute it.
// It limits that work to about 5 % of a processor, however often the value is read.
const cacheTimeFactor = 20

// recent caches a value for a time proportional to the cost of computing it. That matters for
// the mesh agent's statistics, which scan every stored bundle (encrypted message) and stall the
// agent for milliseconds at 300,000 bundles. The zero value is ready for use, and is safe for
// concurrent use.
type recent[T any] struct {
	mu    sync.Mutex
	until time.Time
	value T
}

// get returns the cached value, calling compute first if it has expired.
func (r *recent[T]) get(compute func() T) T {
	r.mu.Lock()
	defer r.mu.Unlock()
	begin := time.Now()
	if begin.Before(r.until) {
		return r.value
	}
	r.value = compute()
	end := time.Now()
	r.until = end.Add(cacheTimeFactor * end.Sub(begin))
	return r.value
}
