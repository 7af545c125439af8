package feed

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"outrider/atak/cot"
)

// Limits of a lane.
const (
	MaxTracks = 2000     // things that wait in one lane
	maxEvent  = 64 << 10 // bytes of one event of a feed
	maxBytes  = 4 << 20  // of all in one lane
)

// A job is an event on its way through a feed.
type job struct {
	cot.Event
	size  int
	came  time.Time         // into its lane
	group string            // the id of the group it was said in, if it leaves
	tell  func(text string) // nil where nobody can be told
}

// A lane lets things through at a rate. Of each only the newest event waits, and in the
// place of the first: so every thing has its turn, however often others speak.
type lane struct {
	every time.Duration
	burst int
	wake  chan struct{}
	ended func(job) bool // it needs no turn any more; may be nil

	mu    sync.Mutex
	order []string // what is said once, then what is repeated
	once  int      // how many of the former
	by    map[string]job
	bytes int
}

func newLane(every time.Duration, burst int) *lane {
	return &lane{every: every, burst: burst, wake: make(chan struct{}, 1), by: make(map[string]job)}
}

// put adds a job, before all that are not first if it is. It returns what has to give way:
// an older event of the same thing, or, when the lane is full, the last in it.
func (l *lane) put(j job, first bool) (out []job, full bool) {
	key := thingOf(&j.Event)
	j.came = time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if old, waits := l.by[key]; waits {
		out, l.bytes = append(out, old), l.bytes-old.size
	} else if first {
		l.order = slices.Insert(l.order, l.once, key)
		l.once++
	} else {
		l.order = append(l.order, key)
	}
	l.by[key], l.bytes = j, l.bytes+j.size
	for len(l.order) > MaxTracks || l.bytes > maxBytes {
		last := len(l.order) - 1
		out, full = append(out, l.remove(l.order[last])), true
		l.order, l.once = l.order[:last], min(l.once, last)
	}
	select {
	case l.wake <- struct{}{}:
	default:
	}
	return out, full
}

func (l *lane) remove(key string) job {
	j := l.by[key]
	delete(l.by, key)
	l.bytes -= j.size
	return j
}

func (l *lane) take() (j job, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.order) == 0 {
		return j, false
	}
	j = l.remove(l.order[0])
	l.order, l.once = l.order[1:], max(0, l.once-1)
	return j, true
}

// round is how long it takes until all that wait have had their turn.
func (l *lane) round() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Duration(len(l.order)) * l.every
}

// run calls do for one job after the other until ctx ends.
func (l *lane) run(ctx context.Context, do func(job)) {
	limiter := rate.NewLimiter(rate.Every(l.every), l.burst)
	for ctx.Err() == nil {
		// Wait without taking a token: the job is chosen afterwards, and may need none.
		if wait := time.Duration((1 - limiter.Tokens()) * float64(l.every)); wait > 0 {
			select {
			case <-time.After(wait):
			case <-ctx.Done():
				return
			}
		}
		j, ok := l.take()
		if !ok {
			select {
			case <-l.wake:
			case <-ctx.Done():
			}
			continue
		}
		if l.ended != nil && l.ended(j) {
			continue
		}
		limiter.Reserve()
		do(j)
	}
}

const deletion = "t-x-d-d"

// thingOf names what an event is about.
func thingOf(e *cot.Event) string {
	if e.Type == deletion {
		return e.Find("link").Attr("uid")
	}
	return e.UID
}

// A memory keeps things for a while, and no more than a number of them. It has two
// generations, so that forgetting costs nothing.
type memory[K comparable, V any] struct {
	keep     time.Duration
	new, old map[K]dated[V]
}

type dated[V any] struct {
	value V
	at    time.Time
}

const generation = 2 * MaxTracks

func (m *memory[K, V]) set(k K, v V) {
	if m.new == nil || len(m.new) >= generation {
		m.old, m.new = m.new, make(map[K]dated[V])
	}
	m.new[k] = dated[V]{v, time.Now()}
}

func (m *memory[K, V]) get(k K) (v V, ok bool) {
	d, ok := m.new[k]
	if !ok {
		d, ok = m.old[k]
	}
	if !ok || time.Since(d.at) > m.keep {
		return v, false
	}
	return d.value, true
}

func (m *memory[K, V]) has(k K) bool { _, ok := m.get(k); return ok }

func (m *memory[K, V]) forget(k K) {
	delete(m.new, k)
	delete(m.old, k)
}
