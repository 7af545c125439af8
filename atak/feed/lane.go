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
	skew  time.Duration     // for an import: converts its times to the node's clock
	came  time.Time         // when it entered its lane
	group string            // for an export: the id of its group
	tell  func(text string) // notifies the sender; nil if that is impossible
}

// A lane is a rate-limited queue with one entry per uid. A newer event replaces the waiting one and
// keeps its place, so every uid gets its turn however often others are updated.
type lane struct {
	period time.Duration // time between two jobs at the sustained rate
	burst  int
	wake   chan struct{}
	ended  func(job) bool // reports that a job has become obsolete; may be nil

	mu      sync.Mutex
	order   []string // uids of one-off events, then those of positions and other repeated events
	oneOffs int      // number of one-off events at the start of the slice "order"
	// the waiting jobs, by uid
	by map[string]job
	// their total size
	bytes int
}

func newLane(every time.Duration, burst int) *lane {
	return &lane{period: every, burst: burst, wake: make(chan struct{}, 1), by: make(map[string]job)}
}

// put adds a job. A job with isOneOff set goes ahead of all jobs without it, and an
// alert among those ahead of all but earlier alerts. put returns the
// jobs that the new one displaces: an older event of the same uid and, if the lane is full, the
// jobs at the end of the queue.
func (l *lane) put(j job, isOneOff bool) (out []job, full bool) {
	key := subjectUID(&j.Event)
	j.came = time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if old, waits := l.by[key]; waits {
		out = append(out, old)
		l.bytes = l.bytes - old.size
	} else if isOneOff {
		l.order = slices.Insert(l.order, l.placeOfOneOff(j), key)
		l.oneOffs++
	} else {
		l.order = append(l.order, key)
	}
	l.by[key], l.bytes = j, l.bytes+j.size
	for len(l.order) > MaxTracks || l.bytes > maxBytes {
		last := len(l.order) - 1
		out = append(out, l.remove(l.order[last]))
		full = true
		l.order, l.oneOffs = l.order[:last], min(l.oneOffs, last)
	}
	select {
	case l.wake <- struct{}{}:
	default:
	}
	return out, full
}

func (l *lane) placeOfOneOff(j job) (place int) {
	if !isAlert(&j.Event) {
		return l.oneOffs
	}
	for place < l.oneOffs && isAlert(new(l.by[l.order[place]].Event)) {
		place++
	}
	return place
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
	l.order, l.oneOffs = l.order[1:], max(0, l.oneOffs-1)
	return j, true
}

func (l *lane) alertIsFirst() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.order) > 0 && isAlert(new(l.by[l.order[0]].Event))
}

// round returns how long it will take to send all waiting jobs.
func (l *lane) round() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Duration(len(l.order)) * l.period
}

// run calls handle for each job, at the lane's rate, until ctx ends.
func (l *lane) run(ctx context.Context, handle func(job)) {
	l.runPaced(ctx, func() time.Duration { return 0 }, handle)
}

// runPaced is run for a path that can be full. While pause returns a time after which to ask
// again, only alerts leave the lane.
func (l *lane) runPaced(ctx context.Context, pause func() time.Duration, handle func(job)) {
	limiter := rate.NewLimiter(rate.Every(l.period), l.burst)
	for ctx.Err() == nil {
		// Wait for a token of the rate limiter without taking it. The job is chosen after the
		// wait, and an obsolete job uses no token.
		if wait := time.Duration((1 - limiter.Tokens()) * float64(l.period)); wait > 0 {
			select {
			case <-time.After(wait):
			case <-ctx.Done():
				return
			}
		}
		if wait := pause(); wait > 0 && !l.alertIsFirst() {
			select {
			case <-time.After(wait):
			case <-l.wake:
			case <-ctx.Done():
			}
			continue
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
		handle(j)
	}
}

const deletion = "t-x-d-d"

// subjectUID returns the uid that an event is about. For a deletion, that is the deleted uid.
func subjectUID(e *cot.Event) string {
	if e.Type == deletion {
		return e.Find("link").Attr("uid")
	}
	return e.UID
}

// A memory is a bounded map whose entries expire after its lifetime. It has two generations,
// and evicts by dropping the older one.
type memory[K comparable, V any] struct {
	lifetime time.Duration
	new, old map[K]dated[V]
}

type dated[V any] struct {
	value V
	at    time.Time
}

// generation is the most entries in one generation of a memory.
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
	if !ok || time.Since(d.at) > m.lifetime {
		return v, false
	}
	return d.value, true
}

func (m *memory[K, V]) has(k K) bool { _, ok := m.get(k); return ok }

func (m *memory[K, V]) forget(k K) {
	delete(m.new, k)
	delete(m.old, k)
}
