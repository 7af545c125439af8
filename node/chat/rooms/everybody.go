package rooms

import (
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

// Alone reports whether the user is the only member of a default room.
func Alone(rs *Rooms, c identity.Conversation) bool {
	d := rs.defaults.of(c)
	return d != nil && d.isOpenTo(rs.User) && len(d.Members) == 1
}
