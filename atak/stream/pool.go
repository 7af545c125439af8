package stream

import (
	"sync"

	"outrider/atak/cot"
	"outrider/mesh/memory"
)

// Sizes of a pool, in bytes.
const (
	poolBase  = 4 << 20 // available without a reservation
	poolMax   = 32 << 20
	poolStep  = 1 << 20
	entryCost = 64 // per entry in a queue
)

// A pool bounds the memory of all queues together. A packet counts once, however many
// queues have it. A nil pool has no limit. Its lock is taken after a queue's.
type pool struct {
	hold func(int64) (release func(), err error)

	mu      sync.Mutex
	bytes   int
	byQueue map[*Queue]int
	steps   []func() // each releases poolStep
}

// smallPool is used under a small memory cap.
var smallPool = &pool{hold: memory.TryHold, byQueue: map[*Queue]int{}}

// eventCost estimates the memory that an event needs, with both of its encodings.
func eventCost(e *cot.Event) int {
	n := 1024 + costOf([]cot.Element{{Attrs: e.More, Children: e.Detail}})
	for _, s := range []string{e.UID, e.Type, e.How, e.Access, e.QOS, e.Opex, e.Caveat, e.ReleaseableTo} {
		n += textCost(s)
	}
	return n
}

func costOf(list []cot.Element) (n int) {
	for _, d := range list {
		n += 128 + 5*len(d.Name) + textCost(d.Text) + costOf(d.Children)
		for _, a := range d.Attrs {
			n += 48 + 3*len(a.Name) + textCost(a.Value)
		}
	}
	return n
}

func textCost(s string) int {
	n := 3 * len(s)
	for _, c := range []byte(s) {
		switch c {
		case '"', '\'', '&', '<', '>', '\t', '\n', '\r':
			n += 10 // it is escaped
		}
	}
	return n
}

func (l *pool) add(q *Queue, p *Packet) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	p.queued++
	if p.queued == 1 {
		p.cost = eventCost(&p.Event)
		l.bytes += p.cost
	}
	l.bytes += entryCost
	l.byQueue[q] += p.cost
}

func (l *pool) remove(q *Queue, packets ...*Packet) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range packets {
		p.queued--
		if p.queued == 0 {
			l.bytes -= p.cost
		}
		l.bytes -= entryCost
		l.byQueue[q] -= p.cost
		if l.byQueue[q] == 0 {
			delete(l.byQueue, q)
		}
	}
	for len(l.steps) > 0 && l.bytes <= l.reserved()-poolStep {
		l.steps[0]()
		l.steps = l.steps[1:]
	}
}

func (l *pool) reserved() int { return poolBase + len(l.steps)*poolStep }

// crowded reports whether memory is short and q already holds enough for its next write.
func (l *pool) crowded(q *Queue) bool {
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes > poolBase/2 && l.byQueue[q] > 2*batchBytes
}

// trim shrinks the longest queues until all fit. The caller holds no queue's lock.
func (l *pool) trim() {
	if l == nil {
		return
	}
	for q := l.reserve(); q != nil; q = l.reserve() {
		q.shrink()
	}
}

// reserve reserves memory for the queued packets. If it cannot, it returns the longest queue.
func (l *pool) reserve() (longest *Queue) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.reserved() < min(l.bytes, poolMax) {
		release, err := l.hold(poolStep)
		if err != nil {
			break
		}
		l.steps = append(l.steps, release)
	}
	if l.bytes <= l.reserved() {
		return nil
	}
	for q, n := range l.byQueue {
		if n > l.byQueue[longest] {
			longest = q
		}
	}
	return longest
}
