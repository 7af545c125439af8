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
	maxOffers   = 3                // offers of one file to one device, one per connection
	answerTime  = 10 * time.Second // plus the download time: until an unanswered offer frees its slot
	slowestLAN  = 250_000          // bytes a second
)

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
}

func newOffers(offer func(context.Context, Message) bool) *offers {
	return &offers{offer: offer, wake: make(chan struct{}, 1), seen: map[string]bool{}, open: map[MessageID]time.Time{}}
}

func (o *offers) knows(key string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.seen[key]
}

func (o *offers) add(m Message) {
	o.mu.Lock()
	defer o.mu.Unlock()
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
	signal(o.wake)
}

// next returns a file to offer, or else a timer for the next attempt, which is nil if the queue is
// empty.
func (o *offers) next() (m Message, ok bool, later <-chan time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.open, func(_ MessageID, deadline time.Time) bool { return !time.Now().Before(deadline) })
	switch {
	case len(o.queue) == 0:
		return m, false, nil
	case len(o.open) >= offerWindow && o.queue[0].Urgency == 0, len(o.open) >= 2*offerWindow:
		return m, false, time.After(time.Second)
	}
	m, o.queue = o.queue[0], o.queue[1:]
	o.open[m.ID] = time.Now().Add(answerTime + time.Duration(m.File.Size/slowestLAN)*time.Second)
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
