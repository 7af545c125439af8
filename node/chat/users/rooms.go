package users

import (
	"context"
	"fmt"
	"slices"

	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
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

// Rooms lists the user's groups and rooms, those too that the user has left.
func (mb *memberships) Rooms(context.Context) ([]chat.Room, error) {
	if err := mb.enter(); err != nil {
		return nil, err
	}
	defer mb.mu.Unlock()
	return slices.DeleteFunc(mb.rooms.List(), func(r chat.Room) bool { return mb.marks.Hides(r.In) }), nil
}

// Room returns a group or room with all its changes.
func (mb *memberships) Room(_ context.Context, c identity.Conversation) (chat.Room, error) {
	if err := mb.enter(); err != nil {
		return chat.Room{}, err
	}
	defer mb.mu.Unlock()
	return mb.rooms.Room(c)
}

// CreateRoom makes a group or room. When it returns, that is durable.
func (mb *memberships) CreateRoom(ctx context.Context, d chat.RoomDraft) (chat.Room, error) {
	if err := mb.enter(); err != nil {
		return chat.Room{}, err
	}
	defer mb.mu.Unlock()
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

// ChangeRoom changes members, roles or settings. When it returns, that is durable.
func (mb *memberships) ChangeRoom(ctx context.Context, c identity.Conversation, change room.Change) (chat.Room, error) {
	if err := mb.enter(); err != nil {
		return chat.Room{}, err
	}
	defer mb.mu.Unlock()
	ctx = context.WithoutCancel(ctx)
	added, err := mb.rooms.Change(ctx, c, change)
	if err != nil {
		return chat.Room{}, err
	}
	return mb.roomChanged(ctx, c, added)
}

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

// recToldOld + user: they were told of a default room.
const recToldOld = "room/told-old/"

// tellOldOfDefault is for a message in a default room, to which nobody adds anybody. Each
// writer tells each member with an old node once.
func (fb *fallback) tellOldOfDefault(ctx context.Context, r *history.Record) {
	if r.Kind != chat.KindRoom || r.Live() || !rooms.IsDefault(fb.rooms, r.In) {
		return
	}
	for _, u := range fb.people.Others(r.To()) {
		if name := recToldOld + u.String(); !fb.hist.Closed() && fb.rooms.Old(u) && !fb.recs.Has(name) && fb.tellOldOfRoom(ctx, r.To(), u, "I have written in “%s”.") {
			_ = fb.recs.PutRecord(name, []byte{1}) // else they are told again
		}
	}
}

// tellOldOfRoom writes a plain text to a member whose device shows no rooms. news has a place for the room's name.
func (fb *fallback) tellOldOfRoom(ctx context.Context, c identity.Conversation, u identity.UserID, news string) bool {
	r, _, err := fb.outbox.Send(ctx, delivery.Address{To: identity.With(u)}, delivery.Act{}, func(r *history.Record, _ *history.Tx) error {
		r.Type = chat.TypeText
		r.Text = fmt.Sprintf(news, fb.rooms.Name(c)) + " Your node needs an update to show groups and rooms; what is written there waits for it."
		return nil
	})
	if err != nil {
		fb.Cfg.Log.Warn("chat: a member with an old node is not told of a room", "err", err) // the list of members shows it
		return false
	}
	m := fb.views.view(r)
	fb.screens.Tell(chat.Update{Kind: chat.UpdateMessage, Message: &m})
	return true
}
