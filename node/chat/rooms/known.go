package rooms

import (
	"fmt"
	"maps"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Who was removed reads on what those write who have not heard of it. So each device says
// in a tally which removal is the last that it knows, and all can count.

// recKnown + room + band: what some devices have said, a map from device to removal. A band
// has the devices whose ids begin with one digit, so that a word is a small write.
const recKnown = "known/"

func knownName(id envelope.ConversationID, d identity.DeviceID) string {
	return fmt.Sprintf("%s%v/%x", recKnown, id, d[0]>>4)
}

type said map[identity.DeviceID][8]byte

// saidBy returns the band of a device.
func (rs *Rooms) saidBy(r *replica, d identity.DeviceID) said {
	band := &r.said[d[0]>>4]
	if *band == nil && !rs.recs.Read(knownName(r.id, d), band) || *band == nil {
		*band = said{}
	}
	return *band
}

func (rs *Rooms) noteSaid(t *history.Tx, r *replica, d identity.DeviceID, removal [8]byte) {
	band := rs.saidBy(r, d)
	if len(band) > envelope.MaxMembers/8 { // twice what members can fill
		maps.DeleteFunc(band, func(other identity.DeviceID, _ [8]byte) bool {
			of, _ := rs.Cfg.Roster.Device(other)
			return r.now.Role(of.User) == room.Outside
		})
	}
	band[d] = removal
	rs.recs.Set(t, knownName(r.id, d), band)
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
	if r == nil || removal == [8]byte{} || r.now.Role(m.User) == room.Outside {
		return
	}
	if last := r.lastRemoval(); last != nil && rs.knows(r, m.Device, last) && r.holds(removal) {
		return // it was overtaken
	}
	rs.noteSaid(t, r, m.Device, removal)
	t.Then(func() { rs.Tell(chat.Update{Kind: chat.UpdateRoom, Room: r.in()}) })
}

// knows tells whether a device has made a removal, or said that it is the last.
func (rs *Rooms) knows(r *replica, d identity.DeviceID, removal *room.Step) bool {
	return rs.saidBy(r, d)[d] == [8]byte(removal.Hash[:]) || slices.ContainsFunc(r.ops, func(o heldOp) bool { return o.Issuer == d && o.Hash == removal.Hash })
}

func (r *replica) holds(begins [8]byte) bool {
	return slices.ContainsFunc(r.ops, func(o heldOp) bool { return [8]byte(o.Hash[:]) == begins })
}

// Announce has tell called for each room whose last removal this device has not spoken of.
func (rs *Rooms) Announce(t *history.Tx, tell func(t *history.Tx, c identity.Conversation, members int, removal [8]byte)) {
	for _, r := range rs.kept {
		last := r.lastRemoval()
		if last == nil || !rs.inside(r) || rs.arch.Archives() || rs.knows(r, rs.Device, last) {
			continue
		}
		rs.noteSaid(t, r, rs.Device, [8]byte(last.Hash[:]))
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
		if r.now.Role(u) == room.Outside {
			out.Of = append(out.Of, rs.people.Person(u))
		}
	}
	for _, s := range r.now.Members {
		if slices.ContainsFunc(rs.Cfg.Roster.Devices(s.User), func(d chat.Device) bool { return d.ID != rs.Device && !rs.knows(r, d.ID, last) }) {
			out.Unaware = append(out.Unaware, rs.people.Person(s.User))
		}
	}
	return out
}
