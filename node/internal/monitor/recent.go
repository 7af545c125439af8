package monitor

import (
	"sync"
	"time"
)

// recentShare is how much of a processor an answer may cost, however often it
// is asked for: one part in so many.
const recentShare = 20

// recent caches an answer. The longer it took to find, the longer it is used
// again: to say how it is, the agent looks at all it holds, which at 300,000
// bundles stops it for milliseconds. The zero value is ready.
type recent[T any] struct {
	mu    sync.Mutex
	until time.Time
	value T
}

func (r *recent[T]) get(find func() T) T {
	r.mu.Lock()
	defer r.mu.Unlock()
	begin := time.Now()
	if begin.Before(r.until) {
		return r.value
	}
	r.value = find()
	end := time.Now()
	r.until = end.Add(recentShare * end.Sub(begin))
	return r.value
}
