package users

import (
	"context"
	"fmt"

	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/talk"
)

// liveShares starts, feeds and stops the sharing of the user's position.
type liveShares struct {
	base
	marks  *talk.Marks
	rules  *delivery.Rules
	outbox *delivery.Outbox
	shares *delivery.Shares
	sender *sender
}

// SendLive sends a position of a live share; with ErrNotFound when the share
// has ended or another has taken its place meanwhile. The share notes the
// position in the same commit.
func (ls *liveShares) SendLive(ctx context.Context, l chat.LiveShare, at chat.Location) (chat.Message, error) {
	at.Live = true
	body, err := chat.EncodeLocation(at, ls.Cfg.Clock.Now())
	if err != nil {
		return chat.Message{}, err
	}
	return ls.sender.post(ctx, delivery.Address{To: l.In, Ttl: chat.MaxLive}, delivery.Act{}, func(r *history.Record, t *history.Tx) error {
		share, ok := ls.shares.LiveShares()[r.To()]
		if !ok || share.ID != l.ID {
			return fmt.Errorf("chat: the live share has ended: %w", chat.ErrNotFound)
		}
		if err := ls.rules.MayShare(chat.TypeLocation); err != nil {
			return err
		}
		share.Last = body
		ls.shares.LiveOp(t, r.To(), &share)
		ls.outbox.PlaceLive(ctx, t, r, body)
		return nil
	})
}

// ShareLive begins a live share, in place of the one there may be with that
// user. It is durable when this returns.
func (ls *liveShares) ShareLive(ctx context.Context, d chat.LiveDraft) (_ chat.LiveShare, err error) {
	if err := ls.lock(); err != nil {
		return chat.LiveShare{}, err
	}
	defer ls.mu.Finish(&err)
	if err := ls.marks.MayWriteTo(d.To); err != nil {
		return chat.LiveShare{}, err
	}
	if d.To == identity.With(ls.User) {
		return chat.LiveShare{}, fmt.Errorf("chat: a live position is shared with somebody else: %w", chat.ErrInvalid)
	}
	return ls.shares.Start(ctx, d)
}

// LiveShares returns the shares that have not ended, by name.
func (ls *liveShares) LiveShares(ctx context.Context) ([]chat.LiveShare, error) {
	if err := ls.lock(); err != nil {
		return nil, err
	}
	defer ls.mu.Unlock()
	return ls.shares.List(ctx)
}

// StopLive ends the share with a conversation, or all with the zero one, and says
// how many there were. That their readers are to be told is durable with it.
func (ls *liveShares) StopLive(ctx context.Context, to identity.Conversation) (_ int, err error) {
	if err := ls.lock(); err != nil {
		return 0, err
	}
	defer ls.mu.Finish(&err)
	return ls.shares.Stop(ctx, to)
}
