package users

import (
	"context"
	"slices"

	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
	"outrider/node/chat/talk"
)

// memberships lists, creates and changes the user's groups and rooms.
type memberships struct {
	base
	rooms    *rooms.Rooms
	marks    *talk.Marks
	inbox    *delivery.Inbox
	fallback *fallback
}

// Rooms lists the user's groups and rooms, including those that the user has left.
func (mb *memberships) Rooms(context.Context) ([]chat.Room, error) {
	if err := mb.lock(); err != nil {
		return nil, err
	}
	defer mb.mu.Unlock()
	return slices.DeleteFunc(mb.rooms.List(), func(r chat.Room) bool { return mb.marks.Hides(r.In) }), nil
}

// Room returns a group or room with all its changes.
func (mb *memberships) Room(_ context.Context, c identity.Conversation) (chat.Room, error) {
	if err := mb.lock(); err != nil {
		return chat.Room{}, err
	}
	defer mb.mu.Unlock()
	return mb.rooms.Room(c)
}

// CreateRoom creates a group or room. The room is durable when it returns.
func (mb *memberships) CreateRoom(ctx context.Context, d chat.RoomDraft) (_ chat.Room, err error) {
	if err := mb.lock(); err != nil {
		return chat.Room{}, err
	}
	defer mb.mu.Finish(&err)
	ctx = context.WithoutCancel(ctx)
	c, fresh, err := mb.rooms.Create(ctx, d)
	if err != nil {
		return chat.Room{}, err
	}
	if !fresh {
		return mb.rooms.Room(c)
	}
	return mb.roomChanged(ctx, c, d.Members)
}

// ChangeRoom changes members, roles or settings. The change is durable when it returns.
func (mb *memberships) ChangeRoom(ctx context.Context, c identity.Conversation, change room.Change) (_ chat.Room, err error) {
	if err := mb.lock(); err != nil {
		return chat.Room{}, err
	}
	defer mb.mu.Finish(&err)
	ctx = context.WithoutCancel(ctx)
	added, err := mb.rooms.Change(ctx, c, change)
	if err != nil {
		return chat.Room{}, err
	}
	return mb.roomChanged(ctx, c, added)
}

// roomChanged completes a change to a room and returns the room. Added users whose release
// predates rooms are told in a direct text.
func (mb *memberships) roomChanged(ctx context.Context, c identity.Conversation, added []identity.UserID) (chat.Room, error) {
	for _, u := range added {
		if !mb.hist.Closed() && mb.rooms.Old(u) {
			mb.fallback.tellOldOfRoom(ctx, c, u, "I have added you to “%s”.")
		}
	}
	mb.inbox.FollowRooms(ctx)
	if mb.hist.Closed() {
		return chat.Room{}, chat.ErrLocked
	}
	return mb.rooms.Room(c)
}
