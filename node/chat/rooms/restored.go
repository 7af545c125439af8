package rooms

import (
	"context"
	"slices"
	"time"

	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
)

// A node that was restored from a backup may lack a removal. So it asks members for the
// room's changes at once, and messages wait for the answers.

const (
	// restoring is for how many seconds after a restore messages wait at most.
	restoring = int64(24 * time.Hour / time.Second)
	// secondAnswer is for how many seconds one answer is not enough: it may be the removed member's.
	secondAnswer = 60
	// So many more members are asked each minute, up to maxAsked in a session.
	askedAtOnce, maxAsked = 3, 12
)

// A recovery is how far a room has caught up with a restore.
type recovery struct {
	Folder   int64             `cbor:"1,keyasint"`           // which restore, as in epochs.BackRecord
	Answered []identity.UserID `cbor:"2,keyasint,omitempty"` // at most maxAsked
	First    int64             `cbor:"3,keyasint,omitempty"` // when the first did, s of Clock.Elapsed
	Done     bool              `cbor:"4,keyasint,omitempty"`
}

// Restoring tells whether the node was restored so recently that rooms may be out of date.
func (rs *Rooms) Restoring() bool {
	return rs.board.Back.Folder != 0 && rs.Elapsed()-rs.board.Back.Elapsed < restoring
}

func (rs *Rooms) recovery(r *replica) recovery {
	if r.Recovery.Folder != rs.board.Back.Folder {
		return recovery{Folder: rs.board.Back.Folder}
	}
	return r.Recovery
}

// CatchingUp tells whether messages to a conversation wait for news of its members.
func (rs *Rooms) CatchingUp(c identity.Conversation) bool {
	r := rs.of(c)
	if r == nil || !rs.Restoring() || !rs.Inside(c) || rs.recovery(r).Done {
		return false
	}
	rec, others, answers := rs.recovery(r), rs.people.Others(c), 0
	for _, u := range rec.Answered {
		if slices.Contains(others, u) {
			answers++
		}
	}
	return answers < min(2, len(others)) && (answers == 0 || rs.Elapsed()-rec.First < secondAnswer)
}

// StopWaiting takes the members of a room to be those that are known.
func (rs *Rooms) StopWaiting(ctx context.Context, c identity.Conversation) error {
	r := rs.of(c)
	r.Recovery = recovery{Folder: rs.board.Back.Folder, Done: true}
	return rs.save(ctx, r)
}

// noteAnswer counts a member who has sent all that lies beyond this device's tips.
func (rs *Rooms) noteAnswer(r *replica, by identity.UserID) {
	rec := rs.recovery(r)
	if !rs.Restoring() || rec.Done || r.now.Role(by) == room.Outside || slices.Contains(rec.Answered, by) || len(rec.Answered) >= maxAsked {
		return
	}
	if len(rec.Answered) == 0 {
		rec.First = rs.Elapsed()
	}
	rec.Answered = append(slices.Clip(rec.Answered), by)
	r.Recovery = rec
}

// askMembers asks for what the backup lacks, the moderators first.
func (rs *Rooms) askMembers(ctx context.Context, r *replica) {
	if rs.board.Back.Folder == 0 || rs.recovery(r).Done || rs.hist.Closed() || rs.mayAct() != nil {
		return
	}
	var err error
	if !rs.CatchingUp(r.in()) {
		err = rs.StopWaiting(ctx, r.in()) // for good: members come and go
	} else {
		most := min(maxAsked, askedAtOnce*int(1+(rs.Elapsed()-rs.board.Back.Elapsed)/60))
		for _, u := range slices.Concat(rs.Removers(r.in()), rs.people.Others(r.in())) {
			if err != nil || rs.hist.Closed() {
				break
			}
			now := rs.people.Incarnation(u)
			if then, asked := r.asked[u]; u == rs.User || asked && then == now || !asked && len(r.asked) >= most {
				continue
			}
			if err = rs.ask(ctx, want{r.id, u}); err == nil {
				r.asked[u] = now
			}
			err = unlessNoKeys(err)
		}
	}
	if err != nil && !history.Quiet(err) {
		rs.Cfg.Log.Warn("chat: cannot request a room's changes", "err", err)
	}
}
