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

// The archive records a room's states (settings and members), not the operations that change
// them. An operation that was valid can become void when a network partition heals, and the
// archive's records alone must show who was a member at each moment.

// A roomBatch holds the room entries that one transaction has queued for the archive. It is
// discarded with the transaction, so a failed transaction has no effect.
type roomBatch struct {
	tx     *history.Tx
	states map[identity.Conversation]*chat.RoomState // each room's state in its newest entry
	taken  map[identity.Conversation]int             // per room, how many operations the queued entries cover
}

// roomTakenName names the record that stores how many of a room's operations the archive
// entries cover.
func roomTakenName(in identity.Conversation) string { return fmt.Sprintf("entered/%x", in.ID[:]) }

// archiveRoom queues entries for a room update. After a partition, one update can hold many
// changes, and a user may have joined and left again within them. So each change gets its own
// entry.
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
	r.Arch.To = in.ID
	r.Arch.Kind = in.Kind
	r.Arch.Conv = qu.epochs.SealedAs(in)
	if takenNow := rooms.Taken(qu.rooms, in); takenNow != taken {
		for _, p := range rooms.Since(qu.rooms, in, taken, news) {
			qu.enterRoom(o, in, intermediateEntry(r, p))
		}
		qu.batch.taken[in] = takenNow
		qu.recs.Set(o.T, roomTakenName(in), takenNow)
	}
	r.Arch.Room, r.Arch.From = qu.rooms.State(in)
	qu.enterRoom(o, in, r)
	return nil
}

// intermediateEntry returns the entry for one of the changes within a room update. It starts
// from a copy of the update's own entry. The result is identified by the operation's hash and
// names no device, so that it is not mistaken for a message.
func intermediateEntry(news *history.Record, p rooms.Passed) *history.Record {
	r := *news
	arch := *news.Arch
	sealed := *news.Sealed
	sealed.Epoch = envelope.EpochID(p.Op[:8])
	arch.Room = p.State
	arch.From = p.By
	arch.Ref.Epoch = sealed.Epoch
	r.Msg = history.NewID()
	r.From = identity.DeviceID{}
	r.SentMS = p.At.UnixMilli()
	r.Sealed = &sealed
	r.Arch = &arch
	return &r
}

// enterRoom queues a room entry, unless the previous entry has the same state.
func (qu *queue) enterRoom(o *Opening, in identity.Conversation, r *history.Record) {
	state := r.Arch.Room
	if reflect.DeepEqual(cmp.Or(qu.batch.states[in], qu.queued[in]), state) {
		return
	}
	qu.batch.states[in] = state
	delete(qu.queued, in)
	o.T.Finally(func(context.Context) { qu.queued[in] = state })
	// A default room's state is sent ahead of the room's messages, so it is queued at once.
	if state.Default {
		qu.placeArchive(o, r)
		return
	}
	// Queue the entry after the batch's rows so far, regardless of their authors' timestamps.
	o.deferred = append(o.deferred, func() error {
		qu.placeArchive(o, r)
		return nil
	})
}

// roomNotedName names the record of a room's last archived state.
func roomNotedName(r *history.Record) string { return fmt.Sprintf("noted/%x", r.Arch.To) }

// roomsNoted holds each room's state after the entries returned so far, by roomNotedName.
type roomsNoted map[string]*chat.RoomState

// roomEntry returns the room change that r records, or nil if r is not a room entry.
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
