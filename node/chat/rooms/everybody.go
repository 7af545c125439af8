package rooms

import (
	"cmp"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// Every network has one built-in default room, "Everybody", so that a message can reach all users
// without any set-up. It lets nobody reach a person whom they could not write to anyway. It is
// neither listed nor stored until it has a message.

// everybodyID returns the built-in room's ID. It is derived from an empty title, which no policy
// can use.
func everybodyID(cfg *chat.Config) envelope.ConversationID { return room.Default(cfg.Network, "", "") }

// BuiltIn returns the built-in room, whether or not a policy names another room for all users.
func BuiltIn(cfg *chat.Config) identity.Conversation { return everybody(cfg).in() }

func everybody(cfg *chat.Config) *defaultRoom {
	return &defaultRoom{ID: everybodyID(cfg), Title: "Everybody"}
}

// isUnusedBuiltin reports whether d is the built-in room and has no conversation yet.
func (ds *defaults) isUnusedBuiltin(d *defaultRoom) bool {
	return d.ID == everybodyID(ds.Cfg) && ds.hist.Convs[ds.hist.ConvOf(d.in())] == nil
}

// Everybody returns the room for messages to all users. That is the first network-wide default room
// in order of title, or else the built-in room.
func Everybody(rs *Rooms) identity.Conversation {
	var first *defaultRoom
	for _, d := range rs.defaults.all() {
		if d.Group == "" && !d.Frozen && d.ID != everybodyID(rs.Cfg) && (first == nil || d.Title < first.Title) {
			first = d
		}
	}
	if first == nil {
		return BuiltIn(rs.Cfg)
	}
	return first.in()
}

// OfEverybody reports whether a conversation is an active default room for all users of the
// network.
func OfEverybody(rs *Rooms, c identity.Conversation) bool {
	d := rs.defaults.of(c)
	return d != nil && d.Group == "" && !d.Frozen
}

// Overfull reports whether the network has more users than a room can have. Nobody can write in a
// room of all users then.
func Overfull(rs *Rooms) bool {
	d := rs.defaults.of(BuiltIn(rs.Cfg))
	return d != nil && d.Crowd > 0
}

// maxStandIns limits the rooms that StandIns returns. Each costs a FLASH message per update of an
// emergency.
const maxStandIns = 16

// StandIns returns the groups and rooms that carry an emergency in an Overfull network, largest
// first. They are those in which the user may write and which have no member from another network.
// A room whose members are all in the larger ones is left out.
func StandIns(rs *Rooms) (out []identity.Conversation) {
	list := rs.List()
	slices.SortStableFunc(list, func(a, b chat.Room) int { return cmp.Compare(len(b.Members), len(a.Members)) })
	reached := map[identity.UserID]bool{rs.User: true}
	foreign := func(m chat.RoomMember) bool { return rs.Cfg.Partners.Of(m.ID) != nil }
	unreached := func(m chat.RoomMember) bool { return !reached[m.ID] }
	for _, r := range list {
		if len(out) == maxStandIns || rs.MayWrite(r.In) != nil || slices.ContainsFunc(r.Members, foreign) || !slices.ContainsFunc(r.Members, unreached) {
			continue
		}
		out = append(out, r.In)
		for _, m := range r.Members {
			reached[m.ID] = true
		}
	}
	return out
}

// Alone reports whether the user is the only member of a default room.
func Alone(rs *Rooms, c identity.Conversation) bool {
	d := rs.defaults.of(c)
	return d != nil && d.isOpenTo(rs.User) && len(d.Members) == 1
}
