package coresync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/wake"
)

// A spaceGate holds back uploads to a JetStream stream that is full, because each rejected
// upload wastes its whole size on the link. While the stream has space, everything passes.
// While it is full, one upload at a time is tried, with exponential backoff: the highest
// precedence first, and then the smallest.
type spaceGate struct {
	bounded   bool         // limit the number of waiters, and fail the rest with errCrowded, so that waiters block no other mail
	condition *wake.Signal // notified when full changes; may be nil

	mu        sync.Mutex
	full      bool
	trying    bool           // an upload is being tried on the full stream
	nextTry   time.Time      // earliest time of the next attempt
	backoff   time.Duration  // current backoff
	successes int            // uploads stored since the last rejection
	waiting   []*spaceWaiter // in the order in which they are tried
	changed   chan struct{}  // closed and replaced to wake the waiters
}

func newSpaceGate(bounded bool) *spaceGate {
	return &spaceGate{bounded: bounded, changed: make(chan struct{})}
}

// A spaceWaiter is an upload that waits at a spaceGate.
type spaceWaiter struct {
	precedence bundle.Precedence
	size       int
	isTrial    bool // wait has let it pass while the stream was full
}

// before reports whether w is tried before v.
func (w *spaceWaiter) before(v *spaceWaiter) bool {
	return w.precedence > v.precedence || w.precedence == v.precedence && w.size < v.size
}

// errCrowded is returned for an upload that is not even tried, because the stream is full and
// enough others are waiting.
var errCrowded = fmt.Errorf("%w, and many other uploads are waiting for space", ErrFull)

func (q *spaceGate) isFull() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.full
}

// wait blocks until the upload may be sent. If wait returns nil, the caller must pass the
// upload's result to the method done.
func (q *spaceGate) wait(ctx context.Context, w *spaceWaiter) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	w.isTrial = false
	if !q.full {
		return nil
	}
	at := slices.IndexFunc(q.waiting, w.before)
	if at < 0 {
		at = len(q.waiting)
	}
	q.waiting = slices.Insert(q.waiting, at, w)
	if q.bounded {
		q.evictExcess()
	}
	defer q.remove(w)
	for q.full {
		if !slices.Contains(q.waiting, w) {
			return errCrowded
		}
		if !q.trying && !time.Now().Before(q.nextTry) && q.waiting[0] == w {
			break
		}
		changed, timer := q.changed, time.NewTimer(max(time.Until(q.nextTry), fullTick))
		q.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-changed:
		case <-timer.C:
		}
		timer.Stop()
		q.mu.Lock()
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	if q.full {
		q.trying, w.isTrial = true, true
	}
	return nil
}

// evictExcess removes the last waiters while their number or total size is over the limit. The
// first always stays. q.mu must be held.
func (q *spaceGate) evictExcess() {
	bytes, keep := 0, 0
	for _, w := range q.waiting {
		bytes += w.size
		if keep > 0 && (keep >= fullMaxWaiters || bytes > fullMaxBytes) {
			break
		}
		keep++
	}
	if keep < len(q.waiting) {
		q.waiting = q.waiting[:keep]
		q.wake()
	}
}

func (q *spaceGate) remove(w *spaceWaiter) {
	q.waiting = slices.DeleteFunc(q.waiting, func(v *spaceWaiter) bool { return v == w })
}

func (q *spaceGate) wake() {
	close(q.changed)
	q.changed = make(chan struct{})
}

// done records the result of an upload. ErrFull closes the gate, and successful trials reopen it.
// Other errors say nothing about free space, nor does the success of an upload that was already in flight.
func (q *spaceGate) done(w *spaceWaiter, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case errors.Is(err, ErrFull):
		if !q.full || w.isTrial { // uploads that were already in flight do not increase the backoff
			q.backoff = min(max(2*q.backoff, fullRetryMin), fullRetryMax)
		}
		if !q.full {
			q.condition.Notify()
		}
		q.full = true
		q.successes = 0
		q.nextTry = time.Now().Add(q.backoff)
	case !w.isTrial:
		return
	case err == nil:
		q.successes++
		if q.successes >= fullClearAfter || len(q.waiting) == 0 {
			q.full, q.backoff = false, 0
			q.condition.Notify()
		}
	}
	if w.isTrial {
		q.trying = false
	}
	q.wake()
}
