package delivery

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/history"
	"outrider/node/chat/rooms"
)

// The archive notes states of a room, not operations: one that stood can become void when
// a split ends, and the members at each moment must follow from the records alone.

// archiveRoom makes an entry of a room as news has left it.
func (qu *queue) archiveRoom(ctx context.Context, o *Opening, m *envelope.Opened, r *history.Record) error {
	news, err := qu.rooms.Take(ctx, o.T, m)
	if err != nil || len(news.Ops) == 0 && !rooms.IsDefault(qu.rooms, news.Room) {
		return err
	}
	in := identity.Conversation{Kind: chat.KindRoom, ID: news.Room}
	r.Type, r.TTL = chat.TypeRoom, 0
	r.Arch.To, r.Arch.Kind, r.Arch.Conv = in.ID, in.Kind, qu.epochs.SealedAs(in)
	r.Arch.Room, r.Arch.From = qu.rooms.State(in)
	if reflect.DeepEqual(qu.queued[in], r.Arch.Room) {
		return nil
	}
	delete(qu.queued, in)
	o.T.Finally(func(context.Context) { qu.queued[in] = r.Arch.Room })
	if r.Arch.Room.Default { // it was sent ahead of its messages
		qu.placeArchive(o, r)
		return nil
	}
	// After the rows of the batch so far, whatever the clocks of their authors say.
	o.deferred = append(o.deferred, func() error {
		qu.placeArchive(o, r)
		return nil
	})
	return nil
}

// roomNotedName is the record of a room as the archive has it.
func roomNotedName(r *history.Record) string { return fmt.Sprintf("noted/%x", r.Arch.To) }

// roomsNoted are rooms as the entries so far leave them, by roomNotedName.
type roomsNoted map[string]*chat.RoomState

// roomEntry returns the change that an entry stands for, nil if it is of no room.
func (qu *queue) roomEntry(noted roomsNoted, r *history.Record) *chat.RoomEntry {
	if r.Arch.Room == nil {
		return nil
	}
	name := roomNotedName(r)
	e := &chat.RoomEntry{Before: noted[name], After: *r.Arch.Room, Names: map[identity.UserID]string{}}
	if kept := new(chat.RoomState); e.Before == nil && qu.recs.Read(name, kept) {
		e.Before = kept
	}
	noted[name] = r.Arch.Room
	users := e.After.Members
	if e.Before != nil {
		users = slices.Concat(users, e.Before.Members)
	}
	for _, u := range users {
		e.Names[u] = qu.people.Person(u).Name
	}
	return e
}
