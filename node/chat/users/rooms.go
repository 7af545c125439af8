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
)

// Rooms lists the user's groups and rooms, those too that the user has left.
func (s *Session) Rooms(context.Context) ([]chat.Room, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	return slices.DeleteFunc(s.parts.Rooms.List(), func(r chat.Room) bool { return s.parts.Marks.Hides(r.In) }), nil
}

// Room returns a group or room with all its changes.
func (s *Session) Room(_ context.Context, c identity.Conversation) (chat.Room, error) {
	if err := s.enter(); err != nil {
		return chat.Room{}, err
	}
	defer s.mu.Unlock()
	return s.parts.Rooms.Room(c)
}

// CreateRoom makes a group or room. When it returns, that is durable.
func (s *Session) CreateRoom(ctx context.Context, d chat.RoomDraft) (chat.Room, error) {
	if err := s.enter(); err != nil {
		return chat.Room{}, err
	}
	defer s.mu.Unlock()
	ctx = context.WithoutCancel(ctx)
	c, fresh, err := s.parts.Rooms.Create(ctx, d)
	if err != nil {
		return chat.Room{}, err
	}
	if !fresh {
		return s.parts.Rooms.Room(c)
	}
	return s.roomChanged(ctx, c, d.Members)
}

// ChangeRoom changes members, roles or settings. When it returns, that is durable.
func (s *Session) ChangeRoom(ctx context.Context, c identity.Conversation, change room.Change) (chat.Room, error) {
	if err := s.enter(); err != nil {
		return chat.Room{}, err
	}
	defer s.mu.Unlock()
	ctx = context.WithoutCancel(ctx)
	added, err := s.parts.Rooms.Change(ctx, c, change)
	if err != nil {
		return chat.Room{}, err
	}
	return s.roomChanged(ctx, c, added)
}

func (s *Session) roomChanged(ctx context.Context, c identity.Conversation, added []identity.UserID) (chat.Room, error) {
	for _, u := range added {
		if !s.parts.Hist.Closed() && s.parts.Rooms.Old(u) {
			s.tellOld(ctx, c, u, "I have added you to “%s”.")
		}
	}
	s.parts.Inbox.FollowRooms(ctx)
	if s.parts.Hist.Closed() {
		return chat.Room{}, chat.ErrLocked
	}
	return s.parts.Rooms.Room(c)
}

// recToldOld + user: they were told of a default room.
const recToldOld = "room/told-old/"

// tellOldOfDefault is for a message in a default room, to which nobody adds anybody. Each
// writer tells each member with an old node once.
func tellOldOfDefault(ctx context.Context, s *Session, r *history.Record) {
	if r.Kind != chat.KindRoom || r.Live() || !rooms.IsDefault(s.parts.Rooms, r.In) {
		return
	}
	for _, u := range s.parts.People.Others(r.To()) {
		if name := recToldOld + u.String(); !s.parts.Hist.Closed() && s.parts.Rooms.Old(u) && !s.parts.Recs.Has(name) && s.tellOld(ctx, r.To(), u, "I have written in “%s”.") {
			_ = s.parts.Recs.PutRecord(name, []byte{1}) // else they are told again
		}
	}
}

// tellOld writes a plain text to a member whose device shows no rooms. news has a place for the room's name.
func (s *Session) tellOld(ctx context.Context, c identity.Conversation, u identity.UserID, news string) bool {
	r, _, err := s.parts.Outbox.Send(ctx, delivery.Address{To: identity.With(u)}, delivery.Act{}, func(r *history.Record, _ *history.Tx) error {
		r.Type = chat.TypeText
		r.Text = fmt.Sprintf(news, s.parts.Rooms.Name(c)) + " Your node needs an update to show groups and rooms; what is written there waits for it."
		return nil
	})
	if err != nil {
		s.Cfg.Log.Warn("chat: a member with an old node is not told of a room", "err", err) // the list of members shows it
		return false
	}
	m := s.views.view(r)
	s.parts.Screens.Tell(chat.Update{Kind: chat.UpdateMessage, Message: &m})
	return true
}
