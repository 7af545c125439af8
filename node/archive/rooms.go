package archive

import (
	"slices"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

// policySender is the sender recorded for changes to a default room. Such a room is defined by
// a policy, so no user makes its changes.
const policySender = "(policy)"

// roomRecords returns one record for each kind of difference between a room's previous and new
// state. r supplies the common fields.
func roomRecords(r *compliance.Record, e chat.ArchiveEntry) (out []*compliance.Record) {
	before, after := e.Room.Before, e.Room.After
	if after.Default {
		r.Sender, r.Outrider.From = policySender, ""
	}
	names := func(users []identity.UserID, except ...identity.UserID) (names []string) {
		for _, u := range users {
			if !slices.Contains(except, u) {
				names = append(names, e.Room.Names[u])
			}
		}
		slices.Sort(names)
		return names
	}
	add := func(t compliance.MsgType, c *compliance.Control) {
		next, x := *r, *r.Outrider
		next.MsgType = t
		next.Control = c
		next.Outrider = &x
		if c != nil {
			c.MsgType = t
		}
		if len(out) > 0 {
			next.MessageID = compliance.StartID(out[len(out)-1].MessageID)
		}
		out = append(out, &next)
	}
	settings := func(mask int) *compliance.Control {
		return &compliance.Control{
			ChangeMask: &mask, Title: &after.Title, Description: &after.Description, TTL: new(int64(after.Lifetime)), BOR: new(int64(after.Burn)),
			Masters: names(after.Moderators), Members: names(after.Members),
		}
	}
	if before == nil || before.Deleted && !after.Deleted { // a room reappears if its deletion turns out to be invalid
		add(compliance.TypeCreateRoom, settings(compliance.ChangeMasters|compliance.ChangeTTL|compliance.ChangeTitle|compliance.ChangeDescription|compliance.ChangeBOR))
		before = &after
	}
	if added, deleted := names(after.Members, before.Members...), names(before.Members, append(slices.Clip(after.Members), e.From.ID)...); len(added)+len(deleted) > 0 {
		add(compliance.TypeMembers, &compliance.Control{AddedUsers: added, DeletedUsers: deleted})
	}
	if mask := changeMask(*before, after); mask != 0 {
		add(compliance.TypeRoomSettings, settings(mask))
	}
	if slices.Contains(before.Members, e.From.ID) && !slices.Contains(after.Members, e.From.ID) {
		add(compliance.TypeLeaveRoom, nil)
	}
	if after.Deleted && (e.Room.Before == nil || !e.Room.Before.Deleted) {
		add(compliance.TypeDeleteRoom, nil)
	}
	if len(out) == 0 { // the first update after a login may change nothing, but every entry needs a record
		add(compliance.TypeRoomSettings, settings(0))
	}
	return out
}

// changeMask returns the compliance.Change flags of the settings that differ between a and b.
func changeMask(a, b chat.RoomState) (mask int) {
	for flag, differs := range map[int]bool{
		compliance.ChangeMasters: !slices.Equal(a.Moderators, b.Moderators), compliance.ChangeTTL: a.Lifetime != b.Lifetime,
		compliance.ChangeTitle: a.Title != b.Title, compliance.ChangeDescription: a.Description != b.Description, compliance.ChangeBOR: a.Burn != b.Burn,
	} {
		if differs {
			mask |= flag
		}
	}
	return mask
}
