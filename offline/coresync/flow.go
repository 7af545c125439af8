package coresync

import (
	"context"
	"slices"
	"sync"
	"time"

	"outrider/mesh/bundle"
)

// A flowWindow is a congestion window: it bounds the bytes in flight in one direction of the
// link. It aims to keep the link busy with no more data than the link carries in a second or
// two, because data in flight delays more urgent messages and is wasted by a disconnect.
//
// Callers acquire a slot before sending and release it after the answer. Fast answers grow the
// window, and slow ones halve it. FLASH messages, the highest precedence, never wait. Bundles
// that start an epoch (a sender's new key) rank as FLASH but do wait, at the head of the queue:
// a node that reconnects may have hundreds, which would delay real FLASH messages.
type flowWindow struct {
	fit func(limit int) int // lowers the limit on a metered link

	mu            sync.Mutex
	limit         int           // window size in bytes
	bytesInFlight int           // bytes in flight
	itemsInFlight int           // items in flight
	idleRTT       time.Duration // round-trip time of the idle link
	shrunkAt      time.Time     // when limit was last halved
	arrived       uint64        // slots requested so far
	waiting       []*windowSlot // sorted; the first is admitted next
}

// A windowSlot is one message's claim on a flowWindow. The caller sets the first group of
// fields, and the window the second.
type windowSlot struct {
	precedence bundle.Precedence
	bulk       bool // part of a file; goes after other messages of its precedence
	mustWait   bool // must wait for space even if it ranks as FLASH
	size       int  // bytes
	extraItems int  // items of a batch beyond the first

	seq           uint64        // order of arrival
	admitted      chan struct{} // closed on admission
	admittedAt    time.Time     // zero until admission
	windowLimited bool          // at admission, others were waiting or the window was over half full
}

func newFlowWindow() *flowWindow {
	return &flowWindow{limit: windowInitial, fit: func(limit int) int { return limit }}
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
	case p.seq < q.seq:
		return -1
	}
	return 1
}

// acquire waits until the message may be sent. If acquire returns nil, the caller must call release.
func (f *flowWindow) acquire(ctx context.Context, p *windowSlot) error {
	f.mu.Lock()
	f.arrived++
	p.seq, p.admitted = f.arrived, make(chan struct{})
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
	}
	return ctx.Err()
}

// fits reports whether the window has space for p. An empty window admits any size. f.mu must
// be held.
func (f *flowWindow) fits(p *windowSlot) bool {
	return f.itemsInFlight == 0 || f.itemsInFlight+p.extraItems < maxItemsInFlight && f.bytesInFlight+p.size <= f.fit(f.limit)
}

// admit counts p as in flight and wakes its sender. f.mu must be held.
func (f *flowWindow) admit(p *windowSlot) {
	p.admittedAt, p.windowLimited = time.Now(), len(f.waiting) > 0 || 2*(f.bytesInFlight+p.size) > f.limit
	f.bytesInFlight += p.size
	f.itemsInFlight += 1 + p.extraItems
	close(p.admitted)
}

// free returns p's space and admits the waiting slots that now fit. f.mu must be held.
func (f *flowWindow) free(p *windowSlot) {
	f.bytesInFlight -= p.size
	f.itemsInFlight -= 1 + p.extraItems
	for len(f.waiting) > 0 && f.fits(f.waiting[0]) {
		next := f.waiting[0]
		f.waiting = f.waiting[1:]
		f.admit(next)
	}
}

// release frees a slot. If the message was answered, its round-trip time adjusts the window.
func (f *flowWindow) release(p *windowSlot, answered bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	took := time.Since(p.admittedAt)
	switch {
	case !answered:
	case took < fastAnswer+2*f.idleRTT && p.windowLimited:
		f.limit = min(f.limit+p.size, windowMax)
	case took > slowAnswer+3*f.idleRTT && p.admittedAt.After(f.shrunkAt): // shrink only once for messages that were in flight together
		f.limit, f.shrunkAt = max(f.limit/2, windowMin), time.Now()
	}
	f.free(p)
}

// setIdleRTT records the round-trip time of the idle link. It is capped, so that a busy core is
// not mistaken for a slow link.
func (f *flowWindow) setIdleRTT(took time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.idleRTT = min(took, fastAnswer)
}

// busy reports whether the window is over half full, so that a request would queue behind other data.
func (f *flowWindow) busy() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.bytesInFlight > f.limit/2
}

func (f *flowWindow) roundTrip() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.idleRTT
}

// size returns how many bytes may be in flight.
func (f *flowWindow) size() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.fit(f.limit)
}
