package main

import (
	"context"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

// The fake node has one room, with the worst of names. What the verbs do is tested with
// real nodes, in field-tests/rooms.
func (u *fakeUser) Rooms(context.Context) ([]chat.Room, error) {
	other := chat.Person{ID: bravo, Name: hostile}
	return []chat.Room{{
		In: identity.Conversation{Kind: chat.KindRoom, ID: [16]byte{1}}, Settings: room.Settings{Title: "Convoy", Description: hostile}, Role: room.Member,
		Members: []chat.RoomMember{{Person: other, Role: room.Owner, AddedBy: other}},
		Steps:   []chat.RoomStep{{Change: room.Change{Kind: envelope.OpAdd}, By: other, People: []chat.Person{other}}},
	}}, nil
}

func (u *fakeUser) Room(ctx context.Context, _ identity.Conversation) (chat.Room, error) {
	all, err := u.Rooms(ctx)
	return all[0], err
}

func (u *fakeUser) CreateRoom(ctx context.Context, _ chat.RoomDraft) (chat.Room, error) {
	return u.Room(ctx, identity.Conversation{})
}

func (u *fakeUser) ChangeRoom(ctx context.Context, c identity.Conversation, _ room.Change) (chat.Room, error) {
	return u.Room(ctx, c)
}

func (u *fakeUser) RoomDesk() chat.RoomAccess { return nil }
