package rooms

import (
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// Every network has one default room that no policy names, so that something can go to
// everybody without any set-up. It lets nobody reach a person whom they could not write to
// anyway. It is neither listed nor stored until somebody has said something in it.

// everybodyID has an empty title, which no policy can name.
func everybodyID(cfg *chat.Config) envelope.ConversationID { return room.Default(cfg.Network, "", "") }

func everybody(cfg *chat.Config) *defaultRoom {
	return &defaultRoom{ID: everybodyID(cfg), Title: "Everybody"}
}

// silent tells whether a room is that one, and has no chat.
func (ds *defaults) silent(d *defaultRoom) bool {
	return d.ID == everybodyID(ds.Cfg) && ds.hist.Convs[ds.hist.ConvOf(d.in())] == nil
}

// Everybody returns the room for what goes to all: the first by title that a policy names
// for the whole network, else the one that is always there.
func Everybody(rs *Rooms) identity.Conversation {
	var first *defaultRoom
	for _, d := range rs.defaults.all() {
		if d.Group == "" && !d.Frozen && d.ID != everybodyID(rs.Cfg) && (first == nil || d.Title < first.Title) {
			first = d
		}
	}
	if first == nil {
		return identity.Conversation{Kind: chat.KindRoom, ID: everybodyID(rs.Cfg)}
	}
	return first.in()
}

// OfEverybody tells whether all people of the network are in a conversation.
func OfEverybody(rs *Rooms, c identity.Conversation) bool {
	d := rs.defaults.of(c)
	return d != nil && d.Group == "" && !d.Frozen
}

// Alone tells whether the user is the only one in a default room so far.
func Alone(rs *Rooms, c identity.Conversation) bool {
	d := rs.defaults.of(c)
	return d != nil && d.open(rs.User) && len(d.Members) == 1
}
