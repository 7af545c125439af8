package rooms

import (
	"context"
	"slices"
	"time"

	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
)

// A node that was restored from a backup may lack a removal. So it immediately asks members for the
// room's changes, and outgoing messages wait for the answers.

const (
	// maxRestoreWait is the longest that messages wait after a restore, in seconds.
	maxRestoreWait = int64(24 * time.Hour / time.Second)
	// secondAnswerWait is how many seconds to wait for a second answer, because the first may come
	// from the removed member.
	secondAnswerWait = 60
	// Each minute, askedAtOnce more members are asked, up to maxAsked per session.
	askedAtOnce, maxAsked = 3, 12
)

// A recovery records a room's progress in catching up after a restore.
type recovery struct {
	Folder   int64             `cbor:"1,keyasint"`           // identifies the restore, as in epochs.BackRecord
	Answered []identity.UserID `cbor:"2,keyasint,omitempty"` // members who have answered; at most maxAsked
	First    int64             `cbor:"3,keyasint,omitempty"` // time of the first answer, s of Clock.Elapsed
	Done     bool              `cbor:"4,keyasint,omitempty"`
}

// Restoring reports whether the node was restored so recently that rooms may be out of date.
func (rs *Rooms) Restoring() bool {
	return rs.board.Back.Folder != 0 && rs.Elapsed()-rs.board.Back.Elapsed < maxRestoreWait
}

// recovery returns the room's progress for the latest restore.
func (rs *Rooms) recovery(r *replica) recovery {
	if r.Recovery.Folder != rs.board.Back.Folder {
		return recovery{Folder: rs.board.Back.Folder}
	}
	return r.Recovery
}

// CatchingUp reports whether messages to a room must wait for members' answers after a restore.
func (rs *Rooms) CatchingUp(c identity.Conversation) bool {
	r := rs.of(c)
	if r == nil || !rs.Restoring() || !rs.Inside(c) || rs.recovery(r).Done {
		return false
	}
	rec := rs.recovery(r)
	others := rs.people.Others(c)
	answers := 0
	for _, u := range rec.Answered {
		if slices.Contains(others, u) {
			answers++
		}
	}
	return answers < min(2, len(others)) && (answers == 0 || rs.Elapsed()-rec.First < secondAnswerWait)
}

// StopWaiting ends the wait after a restore, and accepts the room's membership as currently known.
func (rs *Rooms) StopWaiting(ctx context.Context, c identity.Conversation) error {
	r := rs.of(c)
	r.Recovery = recovery{Folder: rs.board.Back.Folder, Done: true}
	return rs.save(ctx, r)
}

// noteAnswer records that a member has sent all operations beyond this device's tips.
func (rs *Rooms) noteAnswer(r *replica, by identity.UserID) {
	rec := rs.recovery(r)
	if !rs.Restoring() || rec.Done || r.current.Role(by) == room.Outside || slices.Contains(rec.Answered, by) || len(rec.Answered) >= maxAsked {
		return
	}
	if len(rec.Answered) == 0 {
		rec.First = rs.Elapsed()
	}
	rec.Answered = append(slices.Clip(rec.Answered), by)
	r.Recovery = rec
}

// askMembers asks members, moderators first, for the operations that the backup lacks.
func (rs *Rooms) askMembers(ctx context.Context, r *replica) {
	if rs.board.Back.Folder == 0 || rs.recovery(r).Done || rs.hist.Closed() || rs.mayAct() != nil {
		return
	}
	var err error
	if !rs.CatchingUp(r.in()) {
		err = rs.StopWaiting(ctx, r.in()) // store the result, so that a later change of members does not restart the wait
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
			if err = rs.ask(ctx, missingKey{r.id, u}); err == nil {
				r.asked[u] = now
			}
			err = unlessNoKeys(err)
		}
	}
	if err != nil && !history.Quiet(err) {
		rs.Cfg.Log.Warn("chat: cannot request a room's changes", "err", err)
	}
}
