package coresync

import (
	"context"
	"slices"
	"sync"
	"time"

	"outrider/mesh/bundle"
	"outrider/offline/inflight"
)

const (
	// maxCoreTime is the most of an answer's delay that is attributed to the core's work, such as
	// replication and fsync. The rest counts as a queue.
	maxCoreTime = time.Second

	// measureIdle waits for empty windows as long as so many answers take, within these bounds.
	drainAnswers = 4
	minDrainTime = time.Second
	maxDrainTime = 30 * time.Second // two pieces take 14 s at 9.6 kb/s
)

// A flowWindow is a congestion window: it bounds the bytes in flight in one direction of the
// link. It keeps the link busy with a short queue, by the rule of package inflight,
// because data in flight delays more urgent messages and is wasted by a disconnect.
//
// Callers acquire a slot before sending and release it after the answer.
// FLASH messages, the highest precedence, never wait. Bundles
// that start an epoch (a sender's new key) rank as FLASH but do wait, at the head of the queue:
// a node that reconnects may have hundreds, which would delay real FLASH messages.
type flowWindow struct {
	fit func(limit int) int // lowers the limit on a metered link

	mu            sync.Mutex
	answered      inflight.Meter
	bytesInFlight int           // bytes in flight
	itemsInFlight int           // items in flight
	idleRTT       time.Duration // round-trip time of the idle link
	quickest      timedAnswer   // the quickest since idleRTT was set; zero if there was none
	latestTook    time.Duration // how long the latest answer took
	arrived       uint64        // places given out so far
	waiting       []*windowSlot // sorted; the first is admitted next
}

// A timedAnswer is how long the answer to a message of some size took.
type timedAnswer struct {
	took time.Duration
	size int
}

// A windowSlot is one message's claim on a flowWindow. The caller sets the first group of
// fields, and the window the second.
type windowSlot struct {
	precedence bundle.Precedence
	bulk       bool   // part of a file; goes after other messages of its precedence
	mustWait   bool   // must wait for space even if it ranks as FLASH
	size       int    // bytes
	extraItems int    // items of a batch beyond the first
	seq        uint64 // place among equals, from nextPlace; 0 for the order of arrival

	admitted   chan struct{} // closed on admission
	admittedAt time.Time     // zero until admission
}

func newFlowWindow() *flowWindow {
	return &flowWindow{fit: func(limit int) int { return limit }}
}

// compare orders waiting slots: by precedence, then mail before files, then by arrival.
func (p *windowSlot) compare(q *windowSlot) int {
	switch {
	case p.precedence != q.precedence:
		return int(q.precedence) - int(p.precedence)
	case p.bulk != q.bulk && p.bulk:
		return 1
	case p.bulk != q.bulk:
		return -1
	case p.seq <= q.seq:
		return -1
	}
	return 1
}

// nextPlace returns a value for windowSlot.seq. Messages that share it go before all later ones.
func (f *flowWindow) nextPlace() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.arrived++
	return f.arrived
}

// acquire waits until the message may be sent. If acquire returns nil, the caller must call release.
func (f *flowWindow) acquire(ctx context.Context, p *windowSlot) error {
	if p.seq == 0 {
		p.seq = f.nextPlace()
	}
	p.admitted = make(chan struct{})
	f.mu.Lock()
	if p.precedence == bundle.Flash && !p.mustWait || len(f.waiting) == 0 && f.fits(p) {
		f.admit(p)
		f.mu.Unlock()
		return nil
	}
	at, _ := slices.BinarySearchFunc(f.waiting, p, (*windowSlot).compare)
	f.waiting = slices.Insert(f.waiting, at, p)
	f.mu.Unlock()
	select {
	case <-p.admitted:
		return nil
	case <-ctx.Done():
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !p.admittedAt.IsZero() {
		f.free(p)
	} else {
		f.waiting = slices.DeleteFunc(f.waiting, func(q *windowSlot) bool { return q == p })
		f.admitWaiting()
	}
	return ctx.Err()
}

// limit returns the window's size in bytes. The idle round trip lacks the time that the core takes
// to store or load data, so the quickest real answer is tried as the round trip too. That one
// includes the message's own transmission, which subtracting its size takes out. f.mu must be held.
func (f *flowWindow) limit() int {
	now := time.Now()
	answerTime := min(max(f.quickest.took, f.idleRTT), f.idleRTT+maxCoreTime)
	withCore := f.answered.Limit(now, answerTime) - f.quickest.size
	recent := f.answered // a copy, because Limit forgets what the longer time still needs
	return f.fit(min(max(recent.Limit(now, f.idleRTT), withCore), windowMax))
}

// fits reports whether the window has space for at least half of p, so that it is full on average
// whatever the size of its messages. An empty window admits any size. f.mu must be held.
func (f *flowWindow) fits(p *windowSlot) bool {
	return f.itemsInFlight == 0 || f.itemsInFlight+p.extraItems < maxItemsInFlight && f.bytesInFlight+p.size/2 <= f.limit()
}

// admit counts p as in flight and wakes its sender. f.mu must be held.
func (f *flowWindow) admit(p *windowSlot) {
	p.admittedAt = time.Now()
	f.bytesInFlight += p.size
	f.itemsInFlight += 1 + p.extraItems
	close(p.admitted)
}

// free returns p's space and admits the waiting slots that now fit. f.mu must be held.
func (f *flowWindow) free(p *windowSlot) {
	f.bytesInFlight -= p.size
	f.itemsInFlight -= 1 + p.extraItems
	f.admitWaiting()
}

func (f *flowWindow) admitWaiting() {
	for len(f.waiting) > 0 && f.fits(f.waiting[0]) {
		next := f.waiting[0]
		f.waiting = f.waiting[1:]
		f.admit(next)
	}
}

// release frees a slot. Only a message that was answered counts as delivered.
func (f *flowWindow) release(p *windowSlot, answered bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if answered {
		now := time.Now()
		f.answered.Delivered(p.admittedAt, now, p.size)
		f.latestTook = now.Sub(p.admittedAt)
		f.idleRTT = min(f.idleRTT, f.latestTook)
		if f.quickest.took == 0 || f.latestTook < f.quickest.took {
			f.quickest = timedAnswer{f.latestTook, p.size}
		}
	}
	f.free(p)
}

// setIdleRTT records the round-trip time of the idle link. Any faster answer lowers it, so that
// a core that was busy is not mistaken for a long link.
func (f *flowWindow) setIdleRTT(took time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.idleRTT = took
	f.quickest = timedAnswer{}
}

// busy reports whether the window is over half full, so that a request would queue behind other data.
func (f *flowWindow) busy() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.bytesInFlight > f.limit()/2
}

// drainTime returns how long the window may take to run empty.
func (f *flowWindow) drainTime() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return min(max(drainAnswers*f.latestTook, minDrainTime), maxDrainTime)
}

// size returns how many bytes may be in flight.
func (f *flowWindow) size() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.limit()
}

// followRoundTrip measures the idle round trip again from time to time, while the link is in use.
// Otherwise a path that has become longer would look like a queue, and starve both windows.
func (e *Edge) followRoundTrip(s *session) {
	for pause(s.ctx, s.ctx, e.cfg.aligned(inflight.DrainEvery)) {
		if e.uploads.busy() || e.downloads.busy() {
			measureIdle(s.ctx, s.nc.RTT, e.downloads, e.uploads)
		}
	}
}

// measureIdle lets the windows run empty, and gives them the round trip that ping then measures.
// Only FLASH passes meanwhile, so it gives up if an answer is overdue.
func measureIdle(ctx context.Context, ping func() (time.Duration, error), windows ...*flowWindow) {
	var patience time.Duration
	for _, f := range windows {
		patience = max(patience, f.drainTime())
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, f := range windows {
		all := &windowSlot{precedence: bundle.Immediate, size: 2 * windowMax} // a backlog must not overtake it
		if f.acquire(ctx, all) != nil {
			return
		}
		defer f.release(all, false)
	}
	took, err := ping()
	if err != nil {
		return
	}
	for _, f := range windows {
		f.setIdleRTT(took)
	}
}
