package rooms

import (
	"slices"
	"time"

	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// A loss describes operations (signed changes) of a room that are missing from the disk. One of
// them could remove a member, so nothing is sent to the room until a member has supplied them
// again.
type loss struct {
	missing []room.Hash // hashes that stored operations name as parents, but that are not stored
	had     int         // how many operations other devices were sent, if that exceeds the number stored; else 0
}

// lossOf detects lost operations in a room that was just loaded with the given number of
// operations.
func lossOf(r *replica, stored int) loss {
	l := loss{missing: r.log.Missing()}
	for _, n := range r.Given {
		if n > stored {
			l.had = max(l.had, n)
		}
	}
	return l
}

// damaged reports whether operations that the disk lost are still missing.
func (r *replica) damaged() bool {
	return len(r.ops) < r.lost.had || slices.ContainsFunc(r.lost.missing, func(h room.Hash) bool { return r.log.Get(h) == nil })
}

var errDamaged = &chat.Plain{Text: "a change to it was lost from this node's disk; try again after a contact with a member", Is: chat.ErrRoomState}

// requestLostOps makes the next call of Rooms.Ask request the lost operations, without the
// usual delay. It chooses a different member to ask each hour.
func requestLostOps(rs *Rooms, r *replica) {
	var others []identity.UserID
	for _, s := range r.current.Members {
		if s.User != rs.User {
			others = append(others, s.User)
		}
	}
	if len(others) == 0 {
		return
	}
	now := rs.Elapsed()
	w := missingKey{r.id, others[int(now/3600)%len(others)]}
	t, ok := rs.missing[w]
	if !ok {
		t.since = now - int64(firstAskDelay/time.Second)
	}
	t.last = now
	rs.missing[w] = t
}
