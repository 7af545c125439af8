package coresync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"outrider/mesh/bundle"
)

// A queue lets everything go to a stream that has room. When it has none, one
// message at a time tries, the most urgent and then the smallest first, after
// pauses that grow: each costs its whole length for nothing. Of mail few wait for
// that, and the rest is given back, so that it is in nobody's way.
type queue struct {
	few bool // may wait

	mu      sync.Mutex
	full    bool
	trying  bool
	next    time.Time     // before which nobody tries
	pause   time.Duration // after the last refusal
	row     int           // stored since
	waiting []*waiting    // in their order
	turned  chan struct{} // closed and replaced when any of this changes
}

func newQueue(few bool) *queue { return &queue{few: few, turned: make(chan struct{})} }

// A waiting message.
type waiting struct {
	urgent bundle.Precedence
	size   int
}

func (w *waiting) before(v *waiting) bool {
	return w.urgent > v.urgent || w.urgent == v.urgent && w.size < v.size
}

// errCrowded is for what is not even tried while a stream has no room: enough
// else waits for that.
var errCrowded = fmt.Errorf("%w, and many other uploads are waiting for space", ErrFull)

func (q *queue) isFull() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.full
}

// turn waits until a message may be sent, and done must be told what came of
// it.
func (q *queue) turn(ctx context.Context, w *waiting) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.full {
		return nil
	}
	at := slices.IndexFunc(q.waiting, w.before)
	if at < 0 {
		at = len(q.waiting)
	}
	q.waiting = slices.Insert(q.waiting, at, w)
	if q.few {
		q.crowd()
	}
	defer q.leave(w)
	for q.full {
		if !slices.Contains(q.waiting, w) {
			return errCrowded
		}
		if !q.trying && !time.Now().Before(q.next) && q.waiting[0] == w {
			break
		}
		turned, rest := q.turned, time.NewTimer(max(time.Until(q.next), fullTick))
		q.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-turned:
		case <-rest.C:
		}
		rest.Stop()
		q.mu.Lock()
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	q.trying = q.full
	return nil
}

// crowd gives back the last ones while too much waits.
func (q *queue) crowd() {
	bytes, keep := 0, 0
	for _, w := range q.waiting {
		if bytes += w.size; keep > 0 && (keep >= fullWaiting || bytes > fullBytes) {
			break
		}
		keep++
	}
	if keep < len(q.waiting) {
		q.waiting = q.waiting[:keep]
		q.wake()
	}
}

func (q *queue) leave(w *waiting) {
	q.waiting = slices.DeleteFunc(q.waiting, func(v *waiting) bool { return v == w })
}

func (q *queue) wake() {
	close(q.turned)
	q.turned = make(chan struct{})
}

// done takes the servers' answer to a message, or an error that says nothing
// of their room.
func (q *queue) done(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case errors.Is(err, ErrFull):
		if !q.full || q.trying { // not one more of those that were under way
			q.pause = min(max(2*q.pause, fullFirst), fullLast)
		}
		q.full, q.row, q.next = true, 0, time.Now().Add(q.pause)
	case !q.full:
		return
	case err == nil:
		if q.row++; q.row >= fullRow || len(q.waiting) == 0 {
			q.full, q.pause = false, 0
		}
	}
	q.trying = false
	q.wake()
}
