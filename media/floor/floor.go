// Package floor implements floor control for a push-to-talk channel. Each node
// decides locally and grants the floor at once unless it hears a speaker, so each
// side of a partition keeps working. If two speak at once, every node picks the same
// winner.
//
// A Floor has no clock and starts nothing. It is not safe for concurrent use.
package floor

import (
	"bytes"
	"time"
)

// Lease is how long another node holds the floor after its last sign of life.
const Lease = 2 * time.Second

// An ID names one turn of speaking. It is random.
type ID [8]byte

// A Claim is a wish to speak.
type Claim struct {
	ID         ID
	Precedence uint8 // the higher one takes the floor from the lower
}

// Beats decides a clash: by precedence, then for the lower id.
func (c Claim) Beats(o Claim) bool {
	if c.Precedence != o.Precedence {
		return c.Precedence > o.Precedence
	}
	return bytes.Compare(c.ID[:], o.ID[:]) < 0
}

type lease struct {
	Claim
	until time.Time
}

// A Floor is one node's view; N names the other nodes. The zero value is a free floor.
type Floor[N comparable] struct {
	own    *Claim
	others map[N]lease
}

// Ask gives the floor to a claim of this node if it is free or held with a lower
// precedence. A claim of this node that had it has then lost it.
func (f *Floor[N]) Ask(now time.Time, c Claim) bool {
	if holder, held := f.Holder(now); held && holder.Precedence >= c.Precedence {
		return false
	}
	f.own = &c
	return true
}

// Hear notes that a node speaks, and reports whether this node has lost the floor by
// that. A claim that has lost never gets it back.
func (f *Floor[N]) Hear(now time.Time, from N, c Claim) (lost bool) {
	if f.others == nil {
		f.others = make(map[N]lease)
	}
	f.others[from] = lease{c, now.Add(Lease)}
	if f.own == nil || !c.Beats(*f.own) {
		return false
	}
	f.own = nil
	return true
}

// Release ends the claim of this node.
func (f *Floor[N]) Release() { f.own = nil }

// Ended notes that a claim of another node is over.
func (f *Floor[N]) Ended(from N, id ID) {
	if f.others[from].ID == id {
		delete(f.others, from)
	}
}

// Holder is the claim that has the floor as far as this node knows.
func (f *Floor[N]) Holder(now time.Time) (best Claim, held bool) {
	if f.own != nil {
		best, held = *f.own, true
	}
	for node, l := range f.others {
		if !now.Before(l.until) {
			delete(f.others, node)
		} else if !held || l.Beats(best) {
			best, held = l.Claim, true
		}
	}
	return best, held
}
