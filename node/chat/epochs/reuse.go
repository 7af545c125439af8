package epochs

import (
	"bytes"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// The start of an epoch, the change of the room, and a newcomer's certificate and prekeys
// arrive in any order. If each member who lacks one of them started an epoch for the devices
// that it knows, the others would answer each with one more.

// fits tells whether an epoch has all the members, and beyond them only valid devices of
// the others: those whose prekeys have not arrived here.
func (ep *Epochs) fits(info envelope.EpochInfo, members []envelope.Member, others []identity.UserID) bool {
	has := func(m envelope.Member) bool {
		i, found := slices.BinarySearchFunc(info.Members, m, func(a, b envelope.Member) int { return bytes.Compare(a.Device[:], b.Device[:]) })
		return found && info.Members[i] == m
	}
	return !slices.ContainsFunc(members, func(m envelope.Member) bool { return !has(m) }) && !ep.hasOutsider(info, members, others)
}

// hasOutsider tells whether an epoch has a device that must not read new messages.
func (ep *Epochs) hasOutsider(info envelope.EpochInfo, members []envelope.Member, others []identity.UserID) bool {
	inside := make(map[envelope.Member]bool, len(members))
	for _, m := range members {
		inside[m] = true
	}
	awaitsPrekeys := func(m envelope.Member) bool {
		return m.Flags == 0 && slices.Contains(others, m.User) && slices.ContainsFunc(ep.Cfg.Roster.Devices(m.User), func(d chat.Device) bool { return d.ID == m.Device })
	}
	return slices.ContainsFunc(info.Members, func(m envelope.Member) bool { return !inside[m] && !awaitsPrekeys(m) })
}

// reuse finds an epoch of a room that saves starting one. With earlier it looks behind
// the epochs that other members have just started for other devices.
func (ep *Epochs) reuse(c identity.Conversation, members []envelope.Member, others []identity.UserID, earlier bool) (envelope.EpochID, bool) {
	newest, ok := ep.Ring.Newest(ep.SealedAs(c))
	if !ok || c.Kind != chat.KindRoom {
		return envelope.EpochID{}, false
	}
	// A device that has asked for an epoch may have lost the earlier ones.
	earlier = earlier && !slices.ContainsFunc(members, func(m envelope.Member) bool { _, asked := ep.Offered[m.Device]; return asked })
	ids := ep.Ring.Epochs(ep.SealedAs(c))
	for _, id := range slices.Backward(ids[:slices.Index(ids, newest)+1]) {
		info, _ := ep.Ring.Info(id)
		due := info.Due && !ep.servesThoughDue(info, others)
		if due || ep.chainTooLong(info) || info.Unused || !info.Border.IsZero() || ep.Ring.Spent(id) || ep.unconfirmed(id) {
			break
		}
		if ep.fits(info, members, others) {
			return id, true
		}
		if !earlier || info.Issuer == ep.Device || info.Age >= ep.pathTo(members, others).RosterLag() {
			break
		}
	}
	return envelope.EpochID{}, false
}
