package users

import (
	"context"
	"fmt"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
)

func (tk talker) Items() chat.Items { return keeper(tk) }

// A keeper is a session as chat.Items.
type keeper struct{ s *Session }

func checkItem(d chat.ItemDraft) error {
	switch {
	case !content.IsItemName(d.Space) || !content.IsItemName(d.Key):
		return &chat.Plain{Text: fmt.Sprintf("the name of an item has 1 to %d bytes of UTF-8, in one line", content.MaxItemName), Is: chat.ErrInvalid}
	case len(d.Body) > chat.MaxItemBody:
		return &chat.Plain{Text: fmt.Sprintf("it has %d bytes, an item at most %d: make it smaller, or send it as a file", len(d.Body), chat.MaxItemBody), Is: chat.ErrInvalid}
	}
	return nil
}

func (k keeper) Put(ctx context.Context, d chat.ItemDraft) (chat.Item, error) {
	if err := checkItem(d); err != nil {
		return chat.Item{}, err
	}
	if err := k.s.enter(); err != nil {
		return chat.Item{}, err
	}
	defer k.s.mu.Unlock()
	p := k.s.parts
	if d.To.IsZero() {
		d.To = rooms.Everybody(p.Rooms)
	}
	if err := p.Rules.MayShare(chat.TypeItem); err != nil {
		return chat.Item{}, err
	}
	if p.Remarks.OldArchive(content.TypeItem) {
		return chat.Item{}, notNow("the archive's node needs an update before it can record that; nothing was sent")
	}
	plan, err := p.Items.Plan(d)
	if err != nil {
		return chat.Item{}, err
	}
	if plan.Same != nil && plan.Same.State != chat.StateFailed {
		return p.Items.View(plan.Same), nil
	}
	to := delivery.Address{To: d.To, Prec: d.Precedence, Ttl: max(plan.TTL, chat.MinTTL), Stays: true}
	r, _, err := p.Outbox.Send(ctx, to, delivery.Act{}, func(r *history.Record, _ *history.Tx) error {
		p.Items.Fill(r, plan)
		return nil
	})
	if err != nil {
		return chat.Item{}, err
	}
	v := p.Items.View(r)
	p.Items.Settle(context.WithoutCancel(ctx), r)
	return v, nil
}

func (k keeper) List(_ context.Context, space, key string) ([]chat.Item, error) {
	if err := k.s.enter(); err != nil {
		return nil, err
	}
	defer k.s.mu.Unlock()
	return k.s.parts.Items.List(space, key)
}

func (k keeper) Everybody(context.Context) (identity.Conversation, error) {
	if err := k.s.enter(); err != nil {
		return identity.Conversation{}, err
	}
	defer k.s.mu.Unlock()
	return rooms.Everybody(k.s.parts.Rooms), nil
}
