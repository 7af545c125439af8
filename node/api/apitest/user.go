package apitest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/typed"
)

// UserState is what a User answers with.
type UserState struct {
	Self     chat.Person
	People   []chat.Person // the others
	Rooms    []chat.Room
	Messages []chat.Message // of all conversations, in the order in which they were put
	Why      chat.Why       // of every message

	Archived []chat.Archived
	Refused  []chat.Refused
	Archive  chat.ArchiveState
	Queue    []chat.ArchiveEntry

	// Sending may change a message that is being sent, or refuse it.
	Sending func(*chat.Message) error
	// Notify gets the events; set it to api.Hub.Update.
	Notify func(identity.UserID, chat.Update)
}

// A User implements api.User.
type User struct {
	guarded[UserState]

	writing sync.Mutex // keeps events in the order of the changes, and guards the rest
	sent    int
	once    map[string]chat.MessageID
	content map[chat.MessageID][]byte
}

// NewUser returns a user in the given state.
func NewUser(s UserState) *User {
	s.Self.Self, s.Self.Here = true, true
	return &User{guarded: guarded[UserState]{state: s}, once: map[string]chat.MessageID{}, content: map[chat.MessageID][]byte{}}
}

// Publish sends an event.
func (u *User) Publish(e chat.Update) {
	if s := u.State(); s.Notify != nil {
		s.Notify(s.Self.ID, e)
	}
}

func (u *User) Self() chat.Person { return u.State().Self }

func (u *User) People(context.Context) ([]chat.Person, error) {
	return append([]chat.Person{u.Self()}, u.State().People...), nil
}

func (u *User) Resolve(ctx context.Context, name string) (identity.UserID, error) {
	all, _ := u.People(ctx)
	for _, p := range all {
		if name == p.ID.String() || typed.SameName(name, p.Name) {
			return p.ID, nil
		}
	}
	return identity.UserID{}, fmt.Errorf("%w: nobody called %q", chat.ErrNotFound, name)
}

// Partner returns the person of a direct conversation, or a room's title as a name.
func (u *User) Partner(in identity.Conversation) (chat.Person, error) {
	all, _ := u.People(context.Background())
	if i := slices.IndexFunc(all, func(p chat.Person) bool { return identity.With(p.ID) == in }); i >= 0 {
		return all[i], nil
	}
	r, err := u.Room(context.Background(), in)
	return chat.Person{Name: r.Title}, err
}

// EditPerson changes one of the others, and sends the event.
func (u *User) EditPerson(id identity.UserID, change func(*chat.Person)) {
	u.Edit(func(s *UserState) {
		s.People = changed(s.People, func(p *chat.Person) {
			if p.ID == id {
				change(p)
			}
		})
	})
	u.Publish(chat.Update{Kind: chat.UpdateContact})
}

func (u *User) Trust(_ context.Context, id identity.UserID, fingerprint string, verified bool) (chat.Person, error) {
	if p, err := u.Partner(identity.With(id)); err != nil || p.Fingerprint != fingerprint {
		return p, cmp.Or(err, chat.ErrOtherKey)
	}
	u.EditPerson(id, func(p *chat.Person) { p.Verified, p.KeyChanged = verified, false })
	return u.Partner(identity.With(id))
}

func (u *User) Rooms(context.Context) ([]chat.Room, error) { return slices.Clone(u.State().Rooms), nil }

func (u *User) Room(_ context.Context, in identity.Conversation) (chat.Room, error) {
	for _, r := range u.State().Rooms {
		if r.In == in {
			return r, nil
		}
	}
	return chat.Room{}, chat.ErrNotFound
}

// CreateRoom answers with the first room, and makes none.
func (u *User) CreateRoom(context.Context, chat.RoomDraft) (chat.Room, error) {
	if rooms := u.State().Rooms; len(rooms) > 0 {
		return rooms[0], nil
	}
	return chat.Room{}, chat.ErrNotFound
}

// ChangeRoom answers with the room as it was.
func (u *User) ChangeRoom(ctx context.Context, in identity.Conversation, _ room.Change) (chat.Room, error) {
	return u.Room(ctx, in)
}

func (u *User) Archived(context.Context) ([]chat.Archived, error) { return u.State().Archived, nil }
func (u *User) Refused(context.Context) ([]chat.Refused, error)   { return u.State().Refused, nil }
func (u *User) ArchiveState(context.Context) (chat.ArchiveState, error) {
	return u.State().Archive, nil
}
func (u *User) Archiving(string) {}

func (u *User) ArchiveNext(_ context.Context, n int) ([]chat.ArchiveEntry, error) {
	queue := u.State().Queue
	return queue[:min(n, len(queue))], nil
}

func (u *User) ArchiveDone(_ context.Context, ids []chat.MessageID, head chat.ArchiveHead) error {
	u.Edit(func(s *UserState) {
		s.Queue = filter(s.Queue, func(e chat.ArchiveEntry) bool { return !slices.Contains(ids, e.ID) })
		s.Archive.Head = head
	})
	return nil
}

func (u *User) Release(_ context.Context, from identity.UserID) (opened, left int, err error) {
	u.Edit(func(s *UserState) {
		rest := filter(s.Refused, func(r chat.Refused) bool { return len(r.From) == 0 || r.From[0].ID != from })
		opened, s.Refused = len(s.Refused)-len(rest), rest
	})
	u.Publish(chat.Update{Kind: chat.UpdateArchive})
	return opened, 0, nil
}
