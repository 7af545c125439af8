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

// ErrElsewhere is the error for content that belongs in a room but arrived in another conversation.
var ErrElsewhere = fmt.Errorf("chat: not in a room: %w", envelope.ErrMalformed)

// An outsiderEpoch records an epoch (the period of one sender key in a conversation) that this
// device accepted although the epoch's issuer is not known to be a room member. Such an epoch
// may carry the room's first operations (signed changes), or the last messages of a former
// member.
type outsiderEpoch struct {
	By   identity.UserID         `cbor:"1,keyasint"`
	Room envelope.ConversationID `cbor:"2,keyasint"`
	At   int64                   `cbor:"3,keyasint"` // s of Clock.Elapsed
}

// maxOutsiderEpochs limits these epochs per issuer and per room, so that outsiders can fill neither
// the keyring nor a room's share of it.
const maxOutsiderEpochs = 16

func (rs *Rooms) isMember(id envelope.ConversationID, u identity.UserID) bool {
	r := rs.replicas[id]
	return r != nil && r.current.Role(u) != room.Outside || rs.defaults.isMember(id, u)
}

// JudgeEpoch implements epochs.Rooms. It returns ErrBehind if a new epoch must wait, because
// its issuer is not a member and maxOutsiderEpochs is reached. The epoch's other members do not
// matter, because this device sends only in an epoch whose members match this device's copy of
// the room.
func (rs *Rooms) JudgeEpoch(c identity.Conversation, issuer identity.UserID) error {
	if rs.isMember(c.ID, issuer) || rs.arch.Archives() { // withholding operations must not hide messages from the archive
		return nil
	}
	byIssuer, inRoom := 0, 0
	for _, g := range rs.outsiderEpochs {
		if rs.isMember(g.Room, g.By) {
			continue
		}
		if g.By == issuer {
			byIssuer++
		}
		if g.Room == c.ID {
			inRoom++
		}
	}
	if max(byIssuer, inRoom) >= maxOutsiderEpochs {
		return ErrBehind
	}
	return nil
}

// NoteEpoch is called when an epoch is opened for the first time. It counts the epoch if its issuer
// is not a member.
func (rs *Rooms) NoteEpoch(t *history.Tx, e envelope.EpochInfo) {
	rs.changed = rs.changed || e.Opening // the message that carried the epoch's secret is waiting
	i := slices.IndexFunc(e.Members, func(m envelope.Member) bool { return m.Device == e.Issuer })
	if e.Group.Kind != chat.KindRoom || rs.arch.Archives() || rs.isMember(e.Group.ID, e.Members[i].User) {
		return
	}
	rs.outsiderEpochs = append(slices.DeleteFunc(rs.outsiderEpochs, rs.outsiderEpochExpired), outsiderEpoch{e.Members[i].User, e.Group.ID, rs.Elapsed()})
	rs.recs.Set(t, recGuests, rs.outsiderEpochs)
}

// outsiderEpochExpired reports whether g no longer counts against the limit. If this device
// never received the epoch's room, the epoch counts for ever, because the keyring keeps the
// last epoch of every conversation.
func (rs *Rooms) outsiderEpochExpired(g outsiderEpoch) bool {
	return rs.isMember(g.Room, g.By) || rs.replicas[g.Room] != nil && rs.Elapsed()-g.At > rs.maxTTLSeconds()
}

// maxTTLSeconds returns the longest message lifetime, after which nothing is still in transit.
func (rs *Rooms) maxTTLSeconds() int64 { return int64(rs.Cfg.MaxTTL / time.Second) }

// Admit decides whether a message may be accepted in its room. It accepts any message that is
// not in a room. The argument visible is false for control messages such as receipts. ErrBehind
// means that the message must wait.
//
// The result late is true if the message is accepted although its author has lost the right to
// write. Such a message must be dated before that loss, or have a witness: another member whose
// receipt confirms the message.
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
		rs.noteMissing(c.ID, m)
		return false, ErrBehind
	}
	if visible && !rs.inside(r) && r.current.Role(m.User) != room.Outside {
		rs.remind(r, m)
	}
	// The inbox calls Admit for a revoked user's message only if the message reached this
	// device or a witness before the revocation, or if this device's user asks to open it.
	if r.current.MayWrite(m.User) || r.current.CouldWrite(m.User) || !visible && r.current.Role(m.User) != room.Outside {
		return false, nil
	}
	end := r.silencingStep(m.User)
	switch {
	case end != nil && !visible && m.Inner.Type != content.TypeNeedRekey: // receipts and recalls concern earlier messages
		return false, nil
	case end != nil && visible && (r.wroteInTime(m, end) || witnessed(rs, m)) && rs.Elapsed()-r.arrivalTime(end.Hash) < rs.maxTTLSeconds():
		return true, nil
	case r.Exits[m.User].Ops > 0:
		rs.remindOutsider(r, m)
	case r.current.Role(m.User) == room.Outside:
		rs.noteMissing(r.id, m) // the author may have been added by an operation that is missing here
	}
	return false, ErrBehind
}

// silencingStep returns the newest step (change in the room's history) that took away a user's
// right to write. It returns nil if there is none, or if the user was never a member.
func (r *replica) silencingStep(u identity.UserID) *room.Step {
	if r.joiningStep(u) == nil {
		return nil
	}
	outside := r.current.Role(u) == room.Outside
	for i, s := range slices.Backward(r.current.Steps) {
		named := slices.Contains(s.Users, u)
		left := s.Kind == envelope.OpRemove && named || s.Kind == envelope.OpLeave && s.By == u
		muted := s.Kind == envelope.OpSetRole && s.Role == room.Member && named || s.Edit.ModeratorsOnly != nil && *s.Edit.ModeratorsOnly || s.Delete
		if s.Stood && (outside && left || !outside && muted) {
			return &r.current.Steps[i]
		}
	}
	return nil
}

// Silenced reports whether a user had lost the right to write in a room at the given Unix time in
// milliseconds. A message with such a date is shown only if it has a witness.
func (rs *Rooms) Silenced(c identity.Conversation, u identity.UserID, at int64) bool {
	if d := rs.defaults.of(c); d != nil {
		end, gone := d.Gone[u]
		return gone && at > end.Until && !rs.Cfg.Roster.Revoked(u)
	}
	r := rs.of(c)
	if r == nil || r.current.MayWrite(u) || r.current.CouldWrite(u) {
		return false
	}
	end := r.silencingStep(u)
	return end != nil && uint64(max(at, 0)) > end.Sent
}

// joiningStep returns the first step that made a user a member, or nil.
func (r *replica) joiningStep(u identity.UserID) *room.Step {
	for i, s := range r.current.Steps {
		if s.Stood && (s.Kind == envelope.OpCreate && s.By == u || s.Kind == envelope.OpAdd && slices.Contains(s.Users, u)) {
			return &r.current.Steps[i]
		}
	}
	return nil
}

// maxClockSkewMS allows for clock differences: a message may be dated up to this long before
// the step that added its author.
const maxClockSkewMS = uint64(time.Hour / time.Millisecond)

// wroteInTime reports whether m is dated between its author's joining and the given step, which
// took away the author's right to write.
func (r *replica) wroteInTime(m *envelope.Opened, end *room.Step) bool {
	began, at := r.joiningStep(m.User).Sent, m.Inner.Written()
	return began <= end.Sent && at <= end.Sent && at >= began-min(began, maxClockSkewMS)
}

// arrivalTime returns when an operation in r.ops arrived, in seconds of Clock.Elapsed.
func (r *replica) arrivalTime(h room.Hash) int64 {
	return r.ops[slices.IndexFunc(r.ops, func(o heldOp) bool { return o.Hash == h })].learnt
}
