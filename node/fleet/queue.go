package fleet

import (
	"bytes"
	"time"

	"outrider/mesh/identity"
	"outrider/node/fleet/note"
)

// A queue finds a node's turn from the reports of the others. Nobody conducts, so an
// update goes on without the admin's node, and in each part of a split network.
type queue struct {
	word   uint64
	joined time.Time // when this node had said that it is ready

	ahead  place // whom it waits for
	since  time.Time
	passed map[place]bool // were waited for in vain
}

// A place is a node in one state.
type place struct {
	node identity.NodeID
	note.Outcome
}

// turn reports whether a node that has said it is ready may begin now.
func (q *queue) turn(now time.Time, self identity.NodeID, word note.Order, others map[identity.NodeID]note.Outcome, watch, within time.Duration) bool {
	if q.word != word.Number {
		*q = queue{word: word.Number, joined: now, passed: map[place]bool{}}
	}
	before := func(a, b identity.NodeID) bool {
		if aLast, bLast := bytes.Equal(a[:], word.Last), bytes.Equal(b[:], word.Last); aLast != bLast {
			return bLast
		}
		return a.Compare(b) < 0
	}
	var ready, trying place
	proven := false
	for id, o := range others {
		p, ours := place{id, o}, o.Order == word.Number
		switch {
		case ours && o.State == note.Back:
			return false // until an admin gives the word again
		case ours && o.State == note.Done:
			proven = true
		case q.passed[p]:
		case o.State == note.Trying && (trying.State == "" || before(id, trying.node)):
			trying = p
		case ours && o.State == note.Ready && before(id, self) && (ready.State == "" || before(id, ready.node)):
			ready = p
		}
	}
	ahead, patience := ready, 2*watch+time.Minute
	if trying.State != "" {
		ahead, patience = trying, 2*within+watch+time.Minute
	}
	if ahead != q.ahead {
		q.ahead, q.since = ahead, now
	}
	if ahead.State == "" {
		return now.Sub(q.joined) >= watch // who got ready at the same moment has been heard by then
	}
	// That the first to try is never heard of again speaks against the version.
	firstToTry := ahead == trying && ahead.Order == word.Number && !proven
	if now.Sub(q.since) > patience && !firstToTry {
		q.passed[ahead] = true
	}
	return false
}
