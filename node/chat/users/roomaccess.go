package users

import (
	"context"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
)

// RoomDesk returns the user's [chat.RoomAccess]. The method keeps its name because the released
// interface api.Rooms requires it.
func (s *Session) RoomDesk() chat.RoomAccess { return s.roomAccess }

// roomAccess implements chat.RoomAccess: invite links, join requests, and an admin's
// appointment of a new owner.
type roomAccess struct {
	base
	rooms       *rooms.Rooms
	memberships *memberships
}

func (ra *roomAccess) SecurityGroups(context.Context) ([]chat.SecurityGroup, error) {
	if err := ra.lock(); err != nil {
		return nil, err
	}
	defer ra.mu.Unlock()
	return rooms.SecurityGroups(ra.rooms), nil
}

func (ra *roomAccess) MakeLink(_ context.Context, c identity.Conversation, life time.Duration) (_ chat.RoomLink, err error) {
	if err := ra.lock(); err != nil {
		return chat.RoomLink{}, err
	}
	defer ra.mu.Finish(&err)
	return ra.rooms.MakeLink(c, life)
}

func (ra *roomAccess) RevokeLink(ctx context.Context, c identity.Conversation, id string) (chat.Room, error) {
	return ra.change(ctx, func(_ context.Context, rs *rooms.Rooms) (identity.Conversation, error) {
		return c, rs.RevokeLink(c, id)
	})
}

func (ra *roomAccess) Join(ctx context.Context, text string) (chat.Room, error) {
	return ra.change(ctx, func(ctx context.Context, rs *rooms.Rooms) (identity.Conversation, error) {
		return rs.Join(ctx, text)
	})
}

func (ra *roomAccess) Refuse(ctx context.Context, c identity.Conversation, users []identity.UserID) (chat.Room, error) {
	return ra.change(ctx, func(_ context.Context, rs *rooms.Rooms) (identity.Conversation, error) {
		return c, rs.Refuse(c, users)
	})
}

func (ra *roomAccess) Petition(_ context.Context, c identity.Conversation, owner identity.UserID) (_ string, err error) {
	if err := ra.lock(); err != nil {
		return "", err
	}
	defer ra.mu.Finish(&err)
	return rooms.Petition(ra.rooms, c, owner)
}

func (ra *roomAccess) Accept(ctx context.Context, text string) (chat.Room, error) {
	return ra.change(ctx, func(ctx context.Context, rs *rooms.Rooms) (identity.Conversation, error) {
		return rooms.Accept(ctx, rs, text)
	})
}

// change runs the function on the user's rooms, sends the messages that result, and returns the
// updated room.
func (ra *roomAccess) change(ctx context.Context, do func(context.Context, *rooms.Rooms) (identity.Conversation, error)) (_ chat.Room, err error) {
	if err := ra.lock(); err != nil {
		return chat.Room{}, err
	}
	defer ra.mu.Finish(&err)
	ctx = context.WithoutCancel(ctx)
	c, err := do(ctx, ra.rooms)
	if err != nil {
		return chat.Room{}, err
	}
	return ra.memberships.roomChanged(ctx, c, nil)
}

// Groups returns no security groups, because this stand-in for the policies restricts nothing.
func (everything) Groups() []chat.SecurityGroup { return nil }
