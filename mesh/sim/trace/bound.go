package trace

import (
	"cmp"
	"slices"
	"time"
)

// Paths computes the earliest possible arrival of a message over the contacts of a trace, on an
// otherwise idle network, by Dijkstra's algorithm. Each hop takes size / rate, within one
// contact. This is an upper bound for any protocol that restarts interrupted transfers.
type Paths struct {
	next [][]neighbour // each node's neighbours, by number
	heap []visit
	seen []time.Duration // earliest arrival at each node
}

type neighbour struct {
	node     int
	contacts []Contact // in time order
}

type visit struct {
	at   time.Duration
	node int
}

// Never is the arrival time of a message that does not arrive.
const Never = time.Duration(1<<63 - 1)

// NewPaths indexes a trace for Reach.
func NewPaths(t *Trace) *Paths {
	p := &Paths{next: make([][]neighbour, len(t.Names)), seen: make([]time.Duration, len(t.Names))}
	by := slices.Clone(t.Contacts)
	slices.SortFunc(by, func(a, b Contact) int {
		return cmp.Or(cmp.Compare(a.A, b.A), cmp.Compare(a.B, b.B), cmp.Compare(a.Up, b.Up))
	})
	for len(by) > 0 {
		n := 1
		for n < len(by) && by[n].A == by[0].A && by[n].B == by[0].B {
			n++
		}
		p.next[by[0].A] = append(p.next[by[0].A], neighbour{by[0].B, by[:n:n]})
		p.next[by[0].B] = append(p.next[by[0].B], neighbour{by[0].A, by[:n:n]})
		by = by[n:]
	}
	return p
}

// Reach returns the earliest time at which a message can reach its recipient, or Never. The
// second result is the number of nodes that plain flooding reaches before the message expires.
func (p *Paths) Reach(m Message, ttl time.Duration, rate int64) (arrival time.Duration, copies int) {
	for i := range p.seen {
		p.seen[i] = Never
	}
	air := time.Duration((int64(m.Size)*int64(time.Second) + rate - 1) / rate)
	end := m.At + ttl
	p.seen[m.From] = m.At
	p.heap = append(p.heap[:0], visit{m.At, m.From})
	for len(p.heap) > 0 {
		v := p.pop()
		if v.at > p.seen[v.node] {
			continue // already reached earlier by another path
		}
		for _, n := range p.next[v.node] {
			if p.seen[n.node] <= v.at+air {
				continue
			}
			at := earliestFinish(n.contacts, v.at, air)
			if at <= end && at < p.seen[n.node] {
				if p.seen[n.node] == Never {
					copies++
				}
				p.seen[n.node] = at
				p.push(visit{at, n.node})
			}
		}
	}
	return p.seen[m.To], copies
}

// earliestFinish returns the earliest end of a transfer that takes the given duration, starts
// no earlier than notBefore, and fits into one contact.
func earliestFinish(list []Contact, notBefore, duration time.Duration) time.Duration {
	i, _ := slices.BinarySearchFunc(list, notBefore+duration, func(c Contact, t time.Duration) int { return cmp.Compare(c.Down, t) })
	for ; i < len(list); i++ {
		if at := max(list[i].Up, notBefore) + duration; at <= list[i].Down {
			return at
		}
	}
	return Never
}

func (p *Paths) push(v visit) {
	p.heap = append(p.heap, v)
	for i := len(p.heap) - 1; i > 0; {
		up := (i - 1) / 2
		if p.heap[up].at <= p.heap[i].at {
			break
		}
		p.heap[i], p.heap[up] = p.heap[up], p.heap[i]
		i = up
	}
}

func (p *Paths) pop() visit {
	h := p.heap
	top, n := h[0], len(h)-1
	h[0] = h[n]
	h = h[:n]
	p.heap = h
	for i := 0; ; {
		least := i
		for _, c := range [2]int{2*i + 1, 2*i + 2} {
			if c < n && h[c].at < h[least].at {
				least = c
			}
		}
		if least == i {
			return top
		}
		h[i], h[least] = h[least], h[i]
		i = least
	}
}
