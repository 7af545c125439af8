package users

import (
	"context"
	"fmt"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/drawer"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/items"
	"outrider/node/chat/rooms"
	"outrider/node/chat/talk"
)

// sharedItems implements chat.Items: replicated values, such as map objects, that a
// conversation shares.
type sharedItems struct {
	base
	rooms   *rooms.Rooms
	remarks *talk.Remarks
	items   *items.Shelf
	drawers *drawer.Drawers
	rules   *delivery.Rules
	outbox  *delivery.Outbox
}

func checkItem(d chat.ItemDraft) error {
	switch {
	case !content.IsItemName(d.Space) || !content.IsItemName(d.Key):
		return &chat.Plain{Text: fmt.Sprintf("the name of an item has 1 to %d bytes of UTF-8, in one line", content.MaxItemName), Is: chat.ErrInvalid}
	case len(d.Body) > chat.MaxItemBody:
		return &chat.Plain{Text: fmt.Sprintf("it has %d bytes, an item at most %d: make it smaller, or send it as a file", len(d.Body), chat.MaxItemBody), Is: chat.ErrInvalid}
	}
	return nil
}

func (si *sharedItems) Put(ctx context.Context, d chat.ItemDraft) (_ chat.Item, err error) {
	if err := checkItem(d); err != nil {
		return chat.Item{}, err
	}
	if err := si.lock(); err != nil {
		return chat.Item{}, err
	}
	defer si.mu.Finish(&err)
	if d.To.IsZero() {
		d.To = rooms.Everybody(si.rooms)
	}
	if err := si.rules.MayShare(chat.TypeItem); err != nil {
		return chat.Item{}, err
	}
	if si.remarks.OldArchive(content.TypeItem) {
		return chat.Item{}, notNow("the archive's node needs an update before it can record that; nothing was sent")
	}
	if isEmergency(d) && rooms.Overfull(si.rooms) {
		return si.putEmergency(ctx, d)
	}
	return si.put(ctx, d)
}

// put sends a new version to the draft's conversation. The caller holds the lock.
func (si *sharedItems) put(ctx context.Context, d chat.ItemDraft) (chat.Item, error) {
	plan, err := si.items.Plan(d)
	if err != nil {
		return chat.Item{}, err
	}
	if plan.Same != nil && plan.Same.State != chat.StateFailed {
		return si.items.View(plan.Same), nil
	}
	to := delivery.Address{To: d.To, Prec: d.Precedence, Ttl: max(plan.TTL, chat.MinTTL), Stays: true}
	r, _, err := si.outbox.Send(ctx, to, delivery.Act{}, func(r *history.Record, _ *history.Tx) error {
		si.items.Fill(r, plan)
		return nil
	})
	if err != nil {
		return chat.Item{}, err
	}
	v := si.items.View(r)
	si.items.Settle(context.WithoutCancel(ctx), r)
	if _, ok := (items.Ref{Space: d.Space}).Attachment(); ok {
		si.drawers.Tend(context.WithoutCancel(ctx)) // a withdrawn file stops before the caller is answered
	}
	return v, nil
}

func (si *sharedItems) List(_ context.Context, space, key string) ([]chat.Item, error) {
	if err := si.lock(); err != nil {
		return nil, err
	}
	defer si.mu.Unlock()
	return si.items.List(space, key)
}

func (si *sharedItems) Everybody(context.Context) (_ identity.Conversation, err error) {
	if err := si.lock(); err != nil {
		return identity.Conversation{}, err
	}
	defer si.mu.Finish(&err)
	return rooms.Everybody(si.rooms), nil
}
