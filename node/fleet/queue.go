package fleet

import (
	"bytes"
	"time"

	"outrider/mesh/identity"
	"outrider/node/fleet/note"
)

// A queue decides from the other nodes' reports when it is this node's turn to update. There is
// no coordinator, so a rollout continues without the admin's node, and in each partition.
type queue struct {
	rollout uint64    // the number of the rollout order
	joined  time.Time // when this node reported that it is ready

	ahead  place          // the node that this one waits for
	since  time.Time      // when that wait began
	passed map[place]bool // those that were waited for in vain, and are skipped
}

// A place is a node together with its reported state.
type place struct {
	node identity.NodeID
	note.Outcome
}

// turn reports whether this node, having reported that it is ready, may begin now.
func (q *queue) turn(now time.Time, self identity.NodeID, rollout note.Order, others map[identity.NodeID]note.Outcome, watch, within time.Duration) bool {
	if q.rollout != rollout.Number {
		*q = queue{rollout: rollout.Number, joined: now, passed: map[place]bool{}}
	}
	before := func(a, b identity.NodeID) bool {
		if aLast, bLast := bytes.Equal(a[:], rollout.Last), bytes.Equal(b[:], rollout.Last); aLast != bLast {
			return bLast
		}
		return a.Compare(b) < 0
	}
	var ready, trying place
	proven := false
	for id, o := range others {
		p, ours := place{id, o}, o.Order == rollout.Number
		switch {
		case ours && o.State == note.Back:
			return false // a rollback halts everything until the next rollout order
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
		return now.Sub(q.joined) >= watch // by then, nodes that became ready at the same time have been heard
	}
	// If the first node to try is never heard again, the version is suspect, so keep waiting.
	firstToTry := ahead == trying && ahead.Order == rollout.Number && !proven
	if now.Sub(q.since) > patience && !firstToTry {
		q.passed[ahead] = true
	}
	return false
}
