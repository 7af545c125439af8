package rooms

import (
	"slices"
	"time"

	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// A loss is what the disk has lost of a room. It may be a removal, so nothing is written
// there until a member has given it back.
type loss struct {
	missing []room.Hash // that stored operations follow
	had     int         // operations, if others were given more than are stored
}

// lossOf looks at a room that was just read from the disk, which had so many operations.
func lossOf(r *replica, stored int) loss {
	l := loss{missing: r.log.Missing()}
	for _, n := range r.Given {
		if n > stored {
			l.had = max(l.had, n)
		}
	}
	return l
}

func (r *replica) damaged() bool {
	return len(r.ops) < r.lost.had || slices.ContainsFunc(r.lost.missing, func(h room.Hash) bool { return r.log.Get(h) == nil })
}

var errDamaged = &chat.Plain{Text: "a change to it was lost from this node's disk; try again after a contact with a member", Is: chat.ErrRoomState}

// wantBack has Ask ask for what is lost: at once, and another member each hour.
func wantBack(rs *Rooms, r *replica) {
	var others []identity.UserID
	for _, s := range r.now.Members {
		if s.User != rs.User {
			others = append(others, s.User)
		}
	}
	if len(others) == 0 {
		return
	}
	now := rs.Elapsed()
	w := want{r.id, others[int(now/3600)%len(others)]}
	t, ok := rs.wants[w]
	if !ok {
		t.since = now - int64(patience/time.Second)
	}
	t.last = now
	rs.wants[w] = t
}
