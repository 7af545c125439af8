package users

import (
	"context"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
)

// RoomDesk returns what the user does about rooms beside making and changing them.
func (s *Session) RoomDesk() chat.RoomDesk { return roomDesk{s} }

type roomDesk struct{ s *Session }

func (d roomDesk) SecurityGroups(context.Context) ([]chat.SecurityGroup, error) {
	if err := d.s.enter(); err != nil {
		return nil, err
	}
	defer d.s.mu.Unlock()
	return rooms.SecurityGroups(d.s.parts.Rooms), nil
}

func (d roomDesk) MakeLink(_ context.Context, c identity.Conversation, life time.Duration) (chat.RoomLink, error) {
	if err := d.s.enter(); err != nil {
		return chat.RoomLink{}, err
	}
	defer d.s.mu.Unlock()
	return rooms.DoorsOf(d.s.parts.Rooms).MakeLink(c, life)
}

func (d roomDesk) RevokeLink(ctx context.Context, c identity.Conversation, id string) (chat.Room, error) {
	return d.change(ctx, func(_ context.Context, rs *rooms.Rooms) (identity.Conversation, error) {
		return c, rooms.DoorsOf(rs).RevokeLink(c, id)
	})
}

func (d roomDesk) Join(ctx context.Context, text string) (chat.Room, error) {
	return d.change(ctx, func(ctx context.Context, rs *rooms.Rooms) (identity.Conversation, error) {
		return rooms.DoorsOf(rs).Join(ctx, text)
	})
}

func (d roomDesk) Refuse(ctx context.Context, c identity.Conversation, users []identity.UserID) (chat.Room, error) {
	return d.change(ctx, func(_ context.Context, rs *rooms.Rooms) (identity.Conversation, error) {
		return c, rooms.DoorsOf(rs).Refuse(c, users)
	})
}

func (d roomDesk) Petition(_ context.Context, c identity.Conversation, owner identity.UserID) (string, error) {
	if err := d.s.enter(); err != nil {
		return "", err
	}
	defer d.s.mu.Unlock()
	return rooms.Petition(d.s.parts.Rooms, c, owner)
}

func (d roomDesk) Accept(ctx context.Context, text string) (chat.Room, error) {
	return d.change(ctx, func(ctx context.Context, rs *rooms.Rooms) (identity.Conversation, error) {
		return rooms.Accept(ctx, rs, text)
	})
}

// change does something to a room, sends what follows from it, and returns the room.
func (d roomDesk) change(ctx context.Context, do func(context.Context, *rooms.Rooms) (identity.Conversation, error)) (chat.Room, error) {
	if err := d.s.enter(); err != nil {
		return chat.Room{}, err
	}
	defer d.s.mu.Unlock()
	ctx = context.WithoutCancel(ctx)
	c, err := do(ctx, d.s.parts.Rooms)
	if err != nil {
		return chat.Room{}, err
	}
	return d.s.roomChanged(ctx, c, nil)
}

func (everything) Groups() []chat.SecurityGroup { return nil }
