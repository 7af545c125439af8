package rooms

import (
	"fmt"
	"slices"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// ErrElsewhere is the error of what belongs in a room, and came in another conversation.
var ErrElsewhere = fmt.Errorf("chat: not in a room: %w", envelope.ErrMalformed)

// A guest is an epoch that was opened although its issuer is not known to be a member:
// it may be what brings the room here, or have the last words of somebody who has left.
type guest struct {
	By   identity.UserID         `cbor:"1,keyasint"`
	Room envelope.ConversationID `cbor:"2,keyasint"`
	At   int64                   `cbor:"3,keyasint"` // s of Clock.Elapsed
}

// maxGuests bounds the guests of one issuer, and those of one room, so that outsiders
// fill neither the keyring nor a room's share of it.
const maxGuests = 16

func (rs *Rooms) isMember(id envelope.ConversationID, u identity.UserID) bool {
	r := rs.kept[id]
	return r != nil && r.now.Role(u) != room.Outside || rs.defaults.isMember(id, u)
}

// JudgeEpoch implements epochs.Rooms. Who else is in the epoch does not matter: this
// device writes only in one that has exactly the members that it knows.
func (rs *Rooms) JudgeEpoch(c identity.Conversation, issuer identity.UserID) error {
	if rs.isMember(c.ID, issuer) || rs.arch.Archives() { // nobody hides from the archive by keeping the operations from it
		return nil
	}
	by, in := 0, 0
	for _, g := range rs.guests {
		if rs.isMember(g.Room, g.By) {
			continue
		}
		if g.By == issuer {
			by++
		}
		if g.Room == c.ID {
			in++
		}
	}
	if max(by, in) >= maxGuests {
		return ErrBehind
	}
	return nil
}

// NoteEpoch counts an epoch that was opened for the first time.
func (rs *Rooms) NoteEpoch(t *history.Tx, e envelope.EpochInfo) {
	rs.changed = rs.changed || e.Opening // what has brought its secret waits
	i := slices.IndexFunc(e.Members, func(m envelope.Member) bool { return m.Device == e.Issuer })
	if e.Group.Kind != chat.KindRoom || rs.arch.Archives() || rs.isMember(e.Group.ID, e.Members[i].User) {
		return
	}
	rs.guests = append(slices.DeleteFunc(rs.guests, rs.guestOver), guest{e.Members[i].User, e.Group.ID, rs.Elapsed()})
	rs.recs.Set(t, recGuests, rs.guests)
}

// guestOver tells whether a guest counts no more. One of a room that never came counts
// for ever, as the keyring keeps the last epoch of every conversation.
func (rs *Rooms) guestOver(g guest) bool {
	return rs.isMember(g.Room, g.By) || rs.kept[g.Room] != nil && rs.Elapsed()-g.At > rs.longest()
}

// longest is the time after which nothing is under way any more, in seconds.
func (rs *Rooms) longest() int64 { return int64(rs.Cfg.MaxTTL / time.Second) }

// Admit judges a message by its room, if it has one. late is true of one whose author
// may write there no more, and dates it before that or has a witness.
func (rs *Rooms) Admit(m *envelope.Opened, visible bool) (late bool, err error) {
	c := rs.epochs.OfEpoch(m.Epoch)
	if c.Kind != chat.KindRoom || m.Inner.Type == content.TypeRoom {
		return false, nil
	}
	if d := rs.defaults.of(c); d != nil {
		return rs.admitInDefault(d, m, visible)
	}
	r := rs.of(c)
	if r == nil {
		rs.want(c.ID, m)
		return false, ErrBehind
	}
	if visible && !rs.inside(r) && r.now.Role(m.User) != room.Outside {
		rs.remind(r, m)
	}
	// The inbox passes on a revoked user's message only if it came before the revocation, here or at
	// a witness, or if the user asks for it.
	if r.now.MayWrite(m.User) || r.now.CouldWrite(m.User) || !visible && r.now.Role(m.User) != room.Outside {
		return false, nil
	}
	end := r.silenced(m.User)
	switch {
	case end != nil && !visible && m.Inner.Type != content.TypeNeedRekey: // receipts and recalls, for what was said before
		return false, nil
	case end != nil && visible && (r.wroteInTime(m, end) || witnessed(rs, m)) && rs.Elapsed()-r.learnt(end.Hash) < rs.longest():
		return true, nil
	case r.Exits[m.User].Ops > 0:
		rs.remindOutsider(r, m)
	case r.now.Role(m.User) == room.Outside:
		rs.want(r.id, m) // they may have been added where this device was not
	}
	return false, ErrBehind
}

// silenced returns the newest step that took a user's right to write, nil if there is none
// or the user never had a place.
func (r *replica) silenced(u identity.UserID) *room.Step {
	if r.joined(u) == nil {
		return nil
	}
	outside := r.now.Role(u) == room.Outside
	for i, s := range slices.Backward(r.now.Steps) {
		named := slices.Contains(s.Users, u)
		left := s.Kind == envelope.OpRemove && named || s.Kind == envelope.OpLeave && s.By == u
		muted := s.Kind == envelope.OpSetRole && s.Role == room.Member && named || s.Edit.ModeratorsOnly != nil && *s.Edit.ModeratorsOnly || s.Delete
		if s.Stood && (outside && left || !outside && muted) {
			return &r.now.Steps[i]
		}
	}
	return nil
}

// Silenced tells whether a user had lost the right to write in a room at a moment, in ms
// since 1970. A message of that date is shown only with a witness.
func (rs *Rooms) Silenced(c identity.Conversation, u identity.UserID, at int64) bool {
	if d := rs.defaults.of(c); d != nil {
		end, gone := d.Gone[u]
		return gone && at > end.Until && !rs.Cfg.Roster.Revoked(u)
	}
	r := rs.of(c)
	if r == nil || r.now.MayWrite(u) || r.now.CouldWrite(u) {
		return false
	}
	end := r.silenced(u)
	return end != nil && uint64(max(at, 0)) > end.Sent
}

// joined returns the first step that gave a user a place.
func (r *replica) joined(u identity.UserID) *room.Step {
	for i, s := range r.now.Steps {
		if s.Stood && (s.Kind == envelope.OpCreate && s.By == u || s.Kind == envelope.OpAdd && slices.Contains(s.Users, u)) {
			return &r.now.Steps[i]
		}
	}
	return nil
}

// clocksDiffer is by how much a message may be dated before its author was added, in ms.
const clocksDiffer = uint64(time.Hour / time.Millisecond)

func (r *replica) wroteInTime(m *envelope.Opened, end *room.Step) bool {
	began, at := r.joined(m.User).Sent, m.Inner.Written()
	return began <= end.Sent && at <= end.Sent && at >= began-min(began, clocksDiffer)
}

func (r *replica) learnt(h room.Hash) int64 {
	return r.ops[slices.IndexFunc(r.ops, func(o heldOp) bool { return o.Hash == h })].learnt
}
