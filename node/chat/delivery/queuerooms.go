package delivery

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
)

// The archive notes states of a room, not operations: one that stood can become void when
// a split ends, and the members at each moment must follow from the records alone.

// A roomBatch is what one transaction has entered of rooms. It ends with that, so
// nothing counts of one that fails.
type roomBatch struct {
	tx     *history.Tx
	states map[identity.Conversation]*chat.RoomState // of the newest entries
	taken  map[identity.Conversation]int             // as in roomTakenName
}

// roomTakenName is the record of how many operations of a room its entries stand for.
func roomTakenName(in identity.Conversation) string { return fmt.Sprintf("entered/%x", in.ID[:]) }

// archiveRoom makes the entries of what news has changed in a room. Changes come together
// after a split, and somebody may have come and gone in them, so each has an entry.
func (qu *queue) archiveRoom(ctx context.Context, o *Opening, m *envelope.Opened, r *history.Record) error {
	news, err := content.ParseRoomNews(m.Inner.Body)
	if err != nil {
		return err
	}
	if qu.batch.tx != o.T {
		qu.batch = roomBatch{o.T, map[identity.Conversation]*chat.RoomState{}, map[identity.Conversation]int{}}
		o.T.Finally(func(context.Context) { qu.batch = roomBatch{} })
	}
	in := identity.Conversation{Kind: chat.KindRoom, ID: news.Room}
	taken, ok := qu.batch.taken[in]
	if !ok && !qu.recs.Read(roomTakenName(in), &taken) {
		taken = rooms.Taken(qu.rooms, in)
	}
	news, err = qu.rooms.Take(ctx, o.T, m)
	if err != nil || len(news.Ops) == 0 && !rooms.IsDefault(qu.rooms, news.Room) {
		return err
	}
	r.Type, r.TTL = chat.TypeRoom, 0
	r.Arch.To, r.Arch.Kind, r.Arch.Conv = in.ID, in.Kind, qu.epochs.SealedAs(in)
	if now := rooms.Taken(qu.rooms, in); now != taken {
		for _, p := range rooms.Since(qu.rooms, in, taken, news) {
			qu.enterRoom(o, in, passedEntry(r, p))
		}
		qu.batch.taken[in] = now
		qu.recs.Set(o.T, roomTakenName(in), now)
	}
	r.Arch.Room, r.Arch.From = qu.rooms.State(in)
	qu.enterRoom(o, in, r)
	return nil
}

// passedEntry is like the entry of the news that brought a change. The operation names
// it, and no device does, so that it is taken for no message.
func passedEntry(news *history.Record, p rooms.Passed) *history.Record {
	r, arch, sealed := *news, *news.Arch, *news.Sealed
	sealed.Epoch = envelope.EpochID(p.Op[:8])
	arch.Room, arch.From, arch.Ref.Epoch = p.State, p.By, sealed.Epoch
	r.Msg, r.From, r.SentMS, r.Sealed, r.Arch = history.NewID(), identity.DeviceID{}, p.At.UnixMilli(), &sealed, &arch
	return &r
}

// enterRoom puts the entry of a room into the queue, unless the one before says the same.
func (qu *queue) enterRoom(o *Opening, in identity.Conversation, r *history.Record) {
	state := r.Arch.Room
	if reflect.DeepEqual(cmp.Or(qu.batch.states[in], qu.queued[in]), state) {
		return
	}
	qu.batch.states[in] = state
	delete(qu.queued, in)
	o.T.Finally(func(context.Context) { qu.queued[in] = state })
	if state.Default { // it was sent ahead of its messages
		qu.placeArchive(o, r)
		return
	}
	// After the rows of the batch so far, whatever the clocks of their authors say.
	o.deferred = append(o.deferred, func() error {
		qu.placeArchive(o, r)
		return nil
	})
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
