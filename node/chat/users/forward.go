package users

import (
	"context"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Forward sends the content of an existing text, file or position to a conversation, as a new
// message. A repeated request with the same idempotency key creates no second message.
func (f *finder) Forward(ctx context.Context, id chat.MessageID, to identity.Conversation, p bundle.Precedence, idempotencyKey string) (chat.Message, error) {
	a := delivery.Address{To: to, Prec: p}
	if p == chat.KeepPrecedence {
		a.Prec = bundle.Routine // a repeated request must match after the original is gone
	}
	act, err := delivery.NewAct(idempotencyKey, "forward", a, id[:])
	if err != nil {
		return chat.Message{}, err
	}
	var original *history.Record
	err = f.step(ctx, func() error {
		if known, err := f.outbox.KnownAct(idempotencyKey); known || err != nil {
			return err
		}
		if original, err = f.forwardable(id); err != nil {
			return err
		}
		if p == chat.KeepPrecedence {
			a.Prec = original.Prec
		}
		a.Ttl = max(time.Duration(original.TTL)*time.Second, chat.MinTTL)
		return f.outbox.CheckAddress(&a)
	})
	switch {
	case err != nil:
		return chat.Message{}, err
	case original == nil: // a repeated request, which does not need the original
		return f.sender.post(ctx, a, act, func(*history.Record, *history.Tx) error { return errEnded })
	case original.File != nil:
		return f.forwardFile(ctx, id, a, act)
	}
	return f.sender.post(ctx, a, act, func(r *history.Record, _ *history.Tx) error {
		original, err := f.forwardable(id) // check again: the lock was released
		if err != nil {
			return err
		}
		r.Type = original.Type
		if original.Loc == nil {
			r.Text, _ = f.views.rules.Words(original)
			return nil
		}
		// Send only the coordinates. With its fix (the time and source of the measurement), the
		// position would claim that this user was there.
		l := chat.LocationView(original.Loc)
		r.Loc, err = chat.EncodeLocation(chat.Location{Lat: l.Lat, Lon: l.Lon, AccuracyM: l.AccuracyM, Note: l.Note}, f.Cfg.Clock.Now())
		return err
	})
}

// forwardable returns a message if the user may forward it.
func (f *finder) forwardable(id chat.MessageID) (*history.Record, error) {
	r, err := f.shown(id)
	switch {
	case err != nil:
		return nil, err
	case r == nil:
		return nil, chat.ErrNotFound
	case r.Arch != nil:
		return nil, chat.ErrReceiveOnly
	case !f.views.readable(r):
		return nil, errEnded
	case r.Burn > 0:
		return nil, notNow("that message burns after reading, and is not forwarded")
	case r.Type == chat.TypeCall:
		return nil, notNow("only texts, files and positions are forwarded")
	}
	if g := f.rules.Withheld(r); g != "" {
		return nil, &chat.PolicyError{Group: g, Type: r.Type}
	}
	return r, f.rules.MayShare(r.Type)
}

// forwardFile encrypts a file again under a new key. With the old key, the original's readers
// could trace the copy and purge it.
func (f *finder) forwardFile(ctx context.Context, id chat.MessageID, a delivery.Address, act delivery.Act) (chat.Message, error) {
	file, plain, err := f.messages.OpenFile(ctx, id)
	if err != nil {
		return chat.Message{}, err
	}
	defer plain.Close()
	d := chat.FileDraft{To: a.To, Name: file.Name, MediaType: file.MediaType, Preview: file.Preview, Screenshot: file.Screenshot, Precedence: a.Prec, TTL: a.Ttl}
	d.Reduced = file.Reduced
	return f.sender.postFile(ctx, d, a, plain, func() (delivery.Act, error) { return act, nil })
}
