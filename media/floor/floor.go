// Package floor implements floor control for a push-to-talk channel: it decides who may speak. Each
// node decides locally and grants the floor at once unless it hears a speaker, so each side of a
// partition keeps working. If two speak at once, every node picks the same winner.
//
// Call [Floor.Ask] when a local user presses the button, and [Floor.Hear] when a remote speaker is
// heard. A Floor has no clock and starts no goroutines. It is not safe for concurrent use.
package floor

import (
	"bytes"
	"time"
)

// Lease is how long another node holds the floor after it was last heard.
const Lease = 2 * time.Second

// An ID is the random identifier of one turn of speaking.
type ID [8]byte

// A Claim is a request for the floor.
type Claim struct {
	ID         ID
	Precedence uint8 // a higher precedence pre-empts a lower one
}

// Beats reports whether the claim wins against another. The higher precedence wins, and then
// the lower ID.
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

// A Floor is one node's view of who holds the floor. N is the type that identifies other nodes. The
// zero value is a free floor.
type Floor[N comparable] struct {
	own    *Claim
	others map[N]lease
}

// Ask grants the floor to a local claim if the floor is free or held with a lower precedence, and
// reports whether it did. A granted claim replaces any earlier local claim.
func (f *Floor[N]) Ask(now time.Time, c Claim) bool {
	if holder, held := f.Holder(now); held && holder.Precedence >= c.Precedence {
		return false
	}
	f.own = &c
	return true
}

// Hear records that another node is speaking, and reports whether the local claim has lost the
// floor as a result. A claim that has lost never regains the floor.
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

// Release ends the local claim.
func (f *Floor[N]) Release() { f.own = nil }

// Ended records that another node's claim has ended.
func (f *Floor[N]) Ended(from N, id ID) {
	if f.others[from].ID == id {
		delete(f.others, from)
	}
}

// Holder returns the claim that holds the floor, as far as this node knows.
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
