package coresync

import (
	"context"
	"slices"
	"sync"
	"time"

	"outrider/mesh/bundle"
)

// A flow bounds what is under way on a line: so much that the line is never
// idle, and no more than it carries in a second or two. What is sent stands
// before everything that comes later, and a cut makes it worthless.
//
// Answers show how much that is. Quick ones let more go, late ones less. FLASH
// waits for nobody. Nor does it wait for the starts of epochs, of which a node may
// have hundreds when it comes back: they are only the first of those that wait.
type flow struct {
	fit func(limit int) int // lowers the limit on a metered link

	mu      sync.Mutex
	limit   int           // bytes
	used    int           // bytes under way...
	under   int           // ...and messages
	quick   time.Duration // an answer on the idle line
	shrunk  time.Time
	arrived uint64
	waiting []*passage // who goes next is first
}

// A passage is a message's way through a flow.
type passage struct {
	urgent bundle.Precedence
	bulk   bool // files go when nothing else waits
	waits  bool // is no FLASH itself, though it may be as urgent
	size   int
	more   int // items of a batch beyond the first

	num   uint64
	pass  chan struct{}
	at    time.Time // when it was let through
	tight bool      // others had to wait then
}

func newFlow() *flow { return &flow{limit: flowFirst, fit: func(limit int) int { return limit }} }

func (p *passage) compare(q *passage) int {
	switch {
	case p.urgent != q.urgent:
		return int(q.urgent) - int(p.urgent)
	case p.bulk != q.bulk && p.bulk:
		return 1
	case p.bulk != q.bulk:
		return -1
	case p.num < q.num:
		return -1
	}
	return 1
}

// enter waits until a message may go; leave must follow.
func (f *flow) enter(ctx context.Context, p *passage) error {
	f.mu.Lock()
	f.arrived++
	p.num, p.pass = f.arrived, make(chan struct{})
	if p.urgent == bundle.Flash && !p.waits || len(f.waiting) == 0 && f.fits(p) {
		f.begin(p)
		f.mu.Unlock()
		return nil
	}
	at, _ := slices.BinarySearchFunc(f.waiting, p, (*passage).compare)
	f.waiting = slices.Insert(f.waiting, at, p)
	f.mu.Unlock()
	select {
	case <-p.pass:
		return nil
	case <-ctx.Done():
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !p.at.IsZero() {
		f.end(p)
	} else {
		f.waiting = slices.DeleteFunc(f.waiting, func(q *passage) bool { return q == p })
	}
	return ctx.Err()
}

func (f *flow) fits(p *passage) bool {
	return f.under == 0 || f.under+p.more < windowParcels && f.used+p.size <= f.fit(f.limit)
}

func (f *flow) begin(p *passage) {
	p.at, p.tight = time.Now(), len(f.waiting) > 0 || 2*(f.used+p.size) > f.limit
	f.used += p.size
	f.under += 1 + p.more
	close(p.pass)
}

// end lets others through.
func (f *flow) end(p *passage) {
	f.used -= p.size
	f.under -= 1 + p.more
	for len(f.waiting) > 0 && f.fits(f.waiting[0]) {
		next := f.waiting[0]
		f.waiting = f.waiting[1:]
		f.begin(next)
	}
}

// leave ends a message's way, with its answer or without.
func (f *flow) leave(p *passage, answered bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	took := time.Since(p.at)
	switch {
	case !answered:
	case took < flowQuick+2*f.quick && p.tight:
		f.limit = min(f.limit+p.size, flowMost)
	case took > flowSlow+3*f.quick && p.at.After(f.shrunk): // once for what went together
		f.limit, f.shrunk = max(f.limit/2, flowLeast), time.Now()
	}
	f.end(p)
}

// idle tells how long an answer takes when nothing else is under way. A busy
// core is no thin line.
func (f *flow) idle(took time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.quick = min(took, flowQuick)
}

// busy reports whether a request would wait behind what is under way.
func (f *flow) busy() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.used > f.limit/2
}

func (f *flow) roundTrip() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.quick
}

// room is how many bytes may be under way.
func (f *flow) room() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.fit(f.limit)
}
