package atak

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	offerWindow = 4                // concurrent downloads per client, well below MaxSourceConns
	maxOffers   = 3                // connections on which one file is offered to one device
	answerTime  = 10 * time.Second // plus the download time: until an unanswered offer frees its slot
	slowestLAN  = 250_000          // bytes a second
)

// retryPauses are the pauses before a file is offered again on one connection, after each failed download.
var retryPauses = [...]time.Duration{5 * time.Second, 30 * time.Second, 2 * time.Minute, 10 * time.Minute, 30 * time.Minute}

// An attempt is a file that was offered on this connection and is not confirmed.
type attempt struct {
	message  Message
	failures int
	retry    time.Time // when it is offered again; zero while an answer is awaited
}

// offers limits the outstanding file offers to one client, because a client starts a download for
// each offer immediately.
type offers struct {
	// offer sends the offer of a file, and reports whether an answer is to be expected.
	offer func(context.Context, Message) bool
	wake  chan struct{}

	mu    sync.Mutex
	seen  map[string]bool // files queued on this connection; bounded by the history
	queue []Message
	open  map[MessageID]time.Time // deadlines of unanswered offers
	tried map[MessageID]*attempt  // bounded like seen
}

func newOffers(offer func(context.Context, Message) bool) *offers {
	return &offers{offer: offer, wake: make(chan struct{}, 1), seen: map[string]bool{}, open: map[MessageID]time.Time{}, tried: map[MessageID]*attempt{}}
}

func (o *offers) knows(key string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.seen[key]
}

func (o *offers) add(m Message) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.enqueue(m)
}

// enqueue inserts a file by its rank. The caller holds mu.
func (o *offers) enqueue(m Message) {
	at, _ := slices.BinarySearchFunc(o.queue, m.rank()+1, func(q Message, rank int) int { return q.rank() - rank })
	o.seen[m.cursorKey()] = true
	o.queue = slices.Insert(o.queue, at, m)
	signal(o.wake)
}

// answered frees an offer's slot for the next one.
func (o *offers) answered(id MessageID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.open, id)
	if a := o.tried[id]; a != nil && a.retry.IsZero() {
		delete(o.tried, id)
	}
	signal(o.wake)
}

// failed frees an offer's slot, and schedules another offer unless retryPauses are used up. It
// returns how often the file has failed, or 0 if no answer was awaited.
func (o *offers) failed(id MessageID) (m Message, failures int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	a := o.tried[id]
	if a == nil || !a.retry.IsZero() {
		return m, 0
	}
	delete(o.open, id)
	if a.failures < len(retryPauses) {
		a.retry = time.Now().Add(retryPauses[a.failures])
	} else {
		delete(o.tried, id)
	}
	a.failures++
	signal(o.wake)
	return a.message, a.failures
}

func (o *offers) isRetry(id MessageID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.tried[id] != nil && o.tried[id].failures > 0
}

// enqueueRetries queues the failed files that are due, and returns a timer for the next, or nil.
// The caller holds mu.
func (o *offers) enqueueRetries() <-chan time.Time {
	var next time.Time
	for _, a := range o.tried {
		switch {
		case a.retry.IsZero():
		case !time.Now().Before(a.retry):
			a.retry = time.Time{}
			o.enqueue(a.message)
		case next.IsZero() || a.retry.Before(next):
			next = a.retry
		}
	}
	if next.IsZero() {
		return nil
	}
	return time.After(time.Until(next))
}

// next returns a file to offer, or else a timer for the next attempt, which is nil if no file
// waits.
func (o *offers) next() (m Message, ok bool, later <-chan time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.open, func(_ MessageID, deadline time.Time) bool { return !time.Now().Before(deadline) })
	retry := o.enqueueRetries()
	switch {
	case len(o.queue) == 0:
		return m, false, retry
	case len(o.open) >= offerWindow && o.queue[0].Urgency == 0, len(o.open) >= 2*offerWindow:
		return m, false, time.After(time.Second)
	}
	m, o.queue = o.queue[0], o.queue[1:]
	o.open[m.ID] = time.Now().Add(answerTime + time.Duration(m.File.Size/slowestLAN)*time.Second)
	if o.tried[m.ID] == nil {
		o.tried[m.ID] = &attempt{message: m}
	}
	return m, true, nil
}

func (o *offers) run(ctx context.Context) {
	for ctx.Err() == nil {
		m, ok, later := o.next()
		if !ok {
			select {
			case <-o.wake:
			case <-later:
			case <-ctx.Done():
			}
		} else if !o.offer(ctx, m) {
			o.answered(m.ID)
		}
	}
}
