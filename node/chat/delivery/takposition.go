package delivery

import (
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
)

// fileTAKPosition keeps the live position of a TAK client out of the chat of the built-in room,
// which only carries it to all users at once. A recipient stores it in the direct chat with its
// author, where it replaces a position that came directly and where a block applies. The author's
// own devices list it nowhere.
func fileTAKPosition(cfg *chat.Config, r *history.Record) {
	switch {
	case !r.Live() || r.To() != rooms.BuiltIn(cfg):
	case r.Out:
		r.Unlisted = true
	default:
		r.SetTo(identity.With(r.Author))
		r.Author = identity.UserID{}
	}
}

// PositionReaders returns the other members of a room for whom policy allows this user's
// positions to be encrypted there.
func (ru *Rules) PositionReaders(in identity.Conversation) []identity.UserID {
	r := history.Record{Type: chat.TypeLocation}
	r.SetTo(in)
	return ru.readers(&r)
}
