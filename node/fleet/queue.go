package fleet

import (
	"bytes"
	"time"

	"outrider/mesh/identity"
	"outrider/node/fleet/note"
)

// A queue decides from the other nodes' reports when it is this node's turn to update. Nodes
// update one at a time. There is no coordinator, so a rollout continues without the admin's
// node, and in each part of a partitioned network.
type queue struct {
	rollout uint64    // the number of the rollout order
	joined  time.Time // when this node reported that it is ready

	ahead  place          // the node that this one waits for
	since  time.Time      // when that wait began
	passed map[place]bool // nodes that this node waited for in vain, and now skips
}

// A place is an entry of the queue: a node together with its reported state.
type place struct {
	node identity.NodeID
	note.Outcome
}

// turn reports whether this node may begin its update now. The node must already have reported
// that it is ready. watchTime is how long a node must keep answering in its trial, and
// contactTime is how long it may take to find a neighbour.
func (q *queue) turn(now time.Time, self identity.NodeID, rollout note.Order, others map[identity.NodeID]note.Outcome, watchTime, contactTime time.Duration) bool {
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
		p, sameRollout := place{id, o}, o.Order == rollout.Number
		switch {
		case sameRollout && o.State == note.Back:
			return false // a rollback halts everything until the next rollout order
		case sameRollout && o.State == note.Done:
			proven = true
		case q.passed[p]:
		case o.State == note.Trying && (trying.State == "" || before(id, trying.node)):
			trying = p
		case sameRollout && o.State == note.Ready && before(id, self) && (ready.State == "" || before(id, ready.node)):
			ready = p
		}
	}
	ahead, timeout := ready, 2*watchTime+time.Minute
	if trying.State != "" {
		ahead, timeout = trying, 2*contactTime+watchTime+time.Minute
	}
	if ahead != q.ahead {
		q.ahead, q.since = ahead, now
	}
	if ahead.State == "" {
		return now.Sub(q.joined) >= watchTime // by then, nodes that became ready at the same time have been heard
	}
	// If the first node to try the update is never heard again, the new version may be at
	// fault. So that node is never skipped.
	firstToTry := ahead == trying && ahead.Order == rollout.Number && !proven
	if now.Sub(q.since) > timeout && !firstToTry {
		q.passed[ahead] = true
	}
	return false
}
