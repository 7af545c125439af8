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
	MaxTracks = 2000     // uids that may wait in one lane
	maxEvent  = 64 << 10 // bytes of one event of a feed
	maxBytes  = 4 << 20  // bytes of all events in one lane
)

// A job is an event in transit through a feed.
type job struct {
	cot.Event
	size  int
	came  time.Time         // when it entered its lane
	group string            // for an export: the id of its group
	tell  func(text string) // notifies the sender; nil if that is impossible
}

// A lane is a rate-limited queue with one entry per uid. A newer event replaces the waiting one and
// keeps its place, so every uid gets its turn however often others are updated.
type lane struct {
	every time.Duration
	burst int
	wake  chan struct{}
	ended func(job) bool // reports that a job has become obsolete; may be nil

	mu    sync.Mutex
	order []string // uids of one-off events, then those of positions and other repeated events
	once  int      // number of one-off events in order
	by    map[string]job
	bytes int
}

func newLane(every time.Duration, burst int) *lane {
	return &lane{every: every, burst: burst, wake: make(chan struct{}, 1), by: make(map[string]job)}
}

// put adds a job. If first is true, it goes ahead of all jobs for which it was false. put returns
// the jobs that it displaces: an older event of the same uid and, if the lane is full, the last
// ones.
func (l *lane) put(j job, first bool) (out []job, full bool) {
	key := thingOf(&j.Event)
	j.came = time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if old, waits := l.by[key]; waits {
		out = append(out, old)
		l.bytes = l.bytes - old.size
	} else if first {
		l.order = slices.Insert(l.order, l.once, key)
		l.once++
	} else {
		l.order = append(l.order, key)
	}
	l.by[key], l.bytes = j, l.bytes+j.size
	for len(l.order) > MaxTracks || l.bytes > maxBytes {
		last := len(l.order) - 1
		out = append(out, l.remove(l.order[last]))
		full = true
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

// round returns how long it will take to send all waiting jobs.
func (l *lane) round() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Duration(len(l.order)) * l.every
}

// run calls do for each job, at the lane's rate, until ctx ends.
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

// thingOf returns the uid that an event is about. For a deletion, that is the deleted uid.
func thingOf(e *cot.Event) string {
	if e.Type == deletion {
		return e.Find("link").Attr("uid")
	}
	return e.UID
}

// A memory is a bounded map whose entries expire after keep. It has two generations, and evicts by
// dropping the older one.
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
