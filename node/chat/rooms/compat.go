package rooms

import (
	"context"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Names of release 2: see node/COMPATIBILITY.md.

// New sets below.People.Rooms, and leaves Tell for the caller to set.
//
// Deprecated: use [Build].
func New(own history.Owner, below epochs.Parts) *Rooms {
	rs := Build(own, below, nil)
	below.People.Rooms = rs
	return rs
}

// Doors is the former interface to invite links.
//
// Deprecated: use the methods of [Rooms].
type Doors struct{ rs *Rooms }

// DoorsOf returns the Doors of rs.
//
// Deprecated: use the methods of [Rooms].
func DoorsOf(rs *Rooms) Doors { return Doors{rs} }

// Deprecated: use [Rooms.MakeLink].
func (ds Doors) MakeLink(c identity.Conversation, life time.Duration) (chat.RoomLink, error) {
	return ds.rs.MakeLink(c, life)
}

// Deprecated: use [Rooms.RevokeLink].
func (ds Doors) RevokeLink(c identity.Conversation, id string) error { return ds.rs.RevokeLink(c, id) }

// Deprecated: use [Rooms.Refuse].
func (ds Doors) Refuse(c identity.Conversation, users []identity.UserID) error {
	return ds.rs.Refuse(c, users)
}

// Deprecated: use [Rooms.Join].
func (ds Doors) Join(ctx context.Context, text string) (identity.Conversation, error) {
	return ds.rs.Join(ctx, text)
}
