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

// A removed member can still read the messages of members who have not heard of the removal. So
// each device reports the latest removal that it knows of. The report travels in a tally
// (content.TypeTally), which is a summary of receipts. Every member can then see who is still
// unaware of the removal.

// recKnown, followed by a room and a shard, names a record of the removals that devices have
// reported. A shard holds the devices whose IDs begin with the same hex digit, so that each report
// causes only a small write.
const recKnown = "known/"

func knownName(id envelope.ConversationID, d identity.DeviceID) string {
	return fmt.Sprintf("%s%v/%x", recKnown, id, d[0]>>4)
}

// A removalShard maps devices to the hash prefix of the latest removal that each has reported.
type removalShard map[identity.DeviceID][8]byte

// shardOf returns the shard that holds a device, loading it if necessary.
func (rs *Rooms) shardOf(r *replica, d identity.DeviceID) removalShard {
	shard := &r.knownRemovals[d[0]>>4]
	if *shard == nil && !rs.recs.Read(knownName(r.id, d), shard) || *shard == nil {
		*shard = removalShard{}
	}
	return *shard
}

func (rs *Rooms) recordKnownRemoval(t *history.Tx, r *replica, d identity.DeviceID, removal [8]byte) {
	shard := rs.shardOf(r, d)
	if len(shard) > envelope.MaxMembers/8 { // twice the average shard of a full room
		maps.DeleteFunc(shard, func(other identity.DeviceID, _ [8]byte) bool {
			of, _ := rs.Cfg.Roster.Device(other)
			return r.current.Role(of.User) == room.Outside
		})
	}
	shard[d] = removal
	rs.recs.Set(t, knownName(r.id, d), shard)
}

// lastRemoval returns the newest effective removal of a user who is still not a member, or nil.
func (r *replica) lastRemoval() *room.Step {
	for i, s := range slices.Backward(r.current.Steps) {
		if s.Stood && s.Kind == envelope.OpRemove && slices.ContainsFunc(s.Users, func(u identity.UserID) bool { return r.current.Role(u) == room.Outside }) {
			return &r.current.Steps[i]
		}
	}
	return nil
}

// TakeRemoval records the removal that the sender of a tally reports as its latest.
func (rs *Rooms) TakeRemoval(t *history.Tx, m *envelope.Opened, removal [8]byte) {
	r := rs.of(rs.epochs.OfEpoch(m.Epoch))
	if r == nil || removal == [8]byte{} || r.current.Role(m.User) == room.Outside {
		return
	}
	if last := r.lastRemoval(); last != nil && rs.knowsRemoval(r, m.Device, last) && r.hasOpWithPrefix(removal) {
		return // an older report that arrived late
	}
	rs.recordKnownRemoval(t, r, m.Device, removal)
	t.Then(func() { rs.Tell(chat.Update{Kind: chat.UpdateRoom, Room: r.in()}) })
}

// knowsRemoval reports whether a device issued a removal, or reported it as its latest.
func (rs *Rooms) knowsRemoval(r *replica, d identity.DeviceID, removal *room.Step) bool {
	return rs.shardOf(r, d)[d] == [8]byte(removal.Hash[:]) || slices.ContainsFunc(r.ops, func(o heldOp) bool { return o.Issuer == d && o.Hash == removal.Hash })
}

func (r *replica) hasOpWithPrefix(prefix [8]byte) bool {
	return slices.ContainsFunc(r.ops, func(o heldOp) bool { return [8]byte(o.Hash[:]) == prefix })
}

// Announce calls the callback for each room whose latest removal this device has not reported yet.
func (rs *Rooms) Announce(t *history.Tx, tell func(t *history.Tx, c identity.Conversation, members int, removal [8]byte)) {
	for _, r := range rs.replicas {
		last := r.lastRemoval()
		if last == nil || !rs.inside(r) || rs.arch.Archives() || rs.knowsRemoval(r, rs.Device, last) {
			continue
		}
		rs.recordKnownRemoval(t, r, rs.Device, [8]byte(last.Hash[:]))
		if rs.Cfg.Roster.Understands(last.By, uint64(content.TypeTally)) {
			tell(t, r.in(), len(r.current.Members), [8]byte(last.Hash[:]))
		}
	}
}

// removalStatus returns a room's latest removal with the members who may not know of it yet, or nil
// if there is none.
func (rs *Rooms) removalStatus(r *replica) *chat.Removal {
	last := r.lastRemoval()
	if last == nil || !rs.inside(r) {
		return nil
	}
	out := &chat.Removal{}
	for _, u := range last.Users {
		if r.current.Role(u) == room.Outside {
			out.Of = append(out.Of, rs.people.Person(u))
		}
	}
	for _, s := range r.current.Members {
		if slices.ContainsFunc(rs.Cfg.Roster.Devices(s.User), func(d chat.Device) bool { return d.ID != rs.Device && !rs.knowsRemoval(r, d.ID, last) }) {
			out.Unaware = append(out.Unaware, rs.people.Person(s.User))
		}
	}
	return out
}
