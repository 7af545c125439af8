package rooms

import (
	"fmt"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/history"
)

// Who was removed reads on what those write who have not heard of it. So each member says
// in a tally which removal is the last that it knows, and all can count.

// recKnown + room + band: what some members have said, a map from user to removal. A band
// has the users whose ids begin with one digit, so that a word is a small write.
const recKnown = "known/"

func knownName(id envelope.ConversationID, u identity.UserID) string {
	return fmt.Sprintf("%s%v/%x", recKnown, id, u[0]>>4)
}

type said map[identity.UserID][8]byte

// saidBy returns the band of a user.
func (rs *Rooms) saidBy(r *replica, u identity.UserID) said {
	band := &r.said[u[0]>>4]
	if *band == nil && !rs.recs.Read(knownName(r.id, u), band) || *band == nil {
		*band = said{}
	}
	return *band
}

func (rs *Rooms) noteSaid(t *history.Tx, r *replica, u identity.UserID, removal [8]byte) {
	band := rs.saidBy(r, u)
	for other := range band {
		if r.now.Role(other) == room.Outside {
			delete(band, other)
		}
	}
	band[u] = removal
	rs.recs.Set(t, knownName(r.id, u), band)
}

// lastRemoval is nil if nobody is outside by one.
func (r *replica) lastRemoval() *room.Step {
	for i, s := range slices.Backward(r.now.Steps) {
		if s.Stood && s.Kind == envelope.OpRemove && slices.ContainsFunc(s.Users, func(u identity.UserID) bool { return r.now.Role(u) == room.Outside }) {
			return &r.now.Steps[i]
		}
	}
	return nil
}

// TakeRemoval notes of which removal the author of a tally knows.
func (rs *Rooms) TakeRemoval(t *history.Tx, m *envelope.Opened, removal [8]byte) {
	r := rs.of(rs.epochs.OfEpoch(m.Epoch))
	if r == nil || removal == [8]byte{} || m.User == rs.User || r.now.Role(m.User) == room.Outside {
		return
	}
	if last := r.lastRemoval(); last != nil && rs.saidBy(r, m.User)[m.User] == [8]byte(last.Hash[:]) && r.holds(removal) {
		return // it was overtaken
	}
	rs.noteSaid(t, r, m.User, removal)
	t.Then(func() { rs.Cfg.Notify(rs.User, chat.Update{Kind: chat.UpdateRoom, Room: r.in()}) })
}

func (r *replica) holds(begins [8]byte) bool {
	return slices.ContainsFunc(r.ops, func(o heldOp) bool { return [8]byte(o.Hash[:]) == begins })
}

// Announce has tell called for each room whose last removal this device has not spoken of.
func (rs *Rooms) Announce(t *history.Tx, tell func(t *history.Tx, c identity.Conversation, members int, removal [8]byte)) {
	for _, r := range rs.kept {
		last := r.lastRemoval()
		if last == nil || last.By == rs.User || !rs.inside(r) || rs.arch.Archives() || rs.saidBy(r, rs.User)[rs.User] == [8]byte(last.Hash[:]) {
			continue
		}
		rs.noteSaid(t, r, rs.User, [8]byte(last.Hash[:]))
		if rs.Cfg.Roster.Understands(last.By, uint64(content.TypeTally)) {
			tell(t, r.in(), len(r.now.Members), [8]byte(last.Hash[:]))
		}
	}
}

// removal is how far the last removal from a room is known, nil if there is none.
func (rs *Rooms) removal(r *replica) *chat.Removal {
	last := r.lastRemoval()
	if last == nil || !rs.inside(r) {
		return nil
	}
	out := &chat.Removal{}
	for _, u := range last.Users {
		out.Of = append(out.Of, rs.people.Person(u))
	}
	for _, s := range r.now.Members {
		if s.User != rs.User && s.User != last.By && rs.saidBy(r, s.User)[s.User] != [8]byte(last.Hash[:]) {
			out.Unaware = append(out.Unaware, rs.people.Person(s.User))
		}
	}
	return out
}
