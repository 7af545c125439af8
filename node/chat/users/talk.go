package users

import (
	"context"
	"crypto/sha256"
	"fmt"
	"unicode/utf8"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/talk"
)

// Talk returns the user's operations on existing messages and conversations.
func (s *Session) Talk() chat.Talk { return s.talk }

// talkParts combines the parts that chat.Talk names.
type talkParts struct {
	*responder
	*flags
	*tracker
	finder    chat.Finder
	items     chat.Items
	saved     chat.Drawers
	transfers chat.Transfers
}

func (t *talkParts) Find() chat.Finder         { return t.finder }
func (t *talkParts) Items() chat.Items         { return t.items }
func (t *talkParts) Drawers() chat.Drawers     { return t.saved }
func (t *talkParts) Transfers() chat.Transfers { return t.transfers }

// notNow returns an ErrState with a text for the user.
func notNow(text string) error { return &chat.Plain{Text: text, Is: chat.ErrState} }

var errEnded = notNow("that message has expired, was erased after reading, or was recalled")

func checkText(text string) error {
	if text == "" || len(text) > chat.MaxText || !utf8.ValidString(text) {
		return fmt.Errorf("chat: a text has 1 to %d bytes of UTF-8, this one has %d: %w", chat.MaxText, len(text), chat.ErrInvalid)
	}
	return nil
}

// remarkAddress returns the address for a remark (edit, reaction or acknowledgement) about the
// target message. The remark expires with that message.
func (b base) remarkAddress(target *history.Record, to identity.Conversation, p bundle.Precedence) delivery.Address {
	return delivery.Address{To: to, Prec: p, Ttl: max(target.Left(b.Elapsed()), chat.MinTTL)}
}

// A responder sends edits, reactions and acknowledgements.
type responder struct {
	base
	remarks       *talk.Remarks
	marks         *talk.Marks
	screens       *delivery.Screens
	lifetimes     *delivery.Lifetimes
	outbox        *delivery.Outbox
	confirmations *delivery.Confirmations
	fallback      *fallback
	messages      *messages
}

// remark sends a remark with the draft's type, text and timers, and then applies the remark to
// the target message. After a crash between the two steps, the next login applies it.
func (rp *responder) remark(ctx context.Context, a delivery.Address, target *history.Record, draft history.Record) error {
	if draft.Type != chat.TypeAck && rp.remarks.OldArchive(history.RemarkKinds[draft.Type]) {
		return notNow("the archive's node needs an update before it can record that; nothing was sent")
	}
	r, _, err := rp.outbox.Send(ctx, a, delivery.Act{}, func(r *history.Record, _ *history.Tx) error {
		r.Type = draft.Type
		r.Text = draft.Text
		r.Talk = draft.Talk
		r.Burn = draft.Burn
		r.Ends = min(r.Ends, target.Ends)
		return nil
	})
	if err != nil || !rp.remarks.Fold(target, r) {
		return err
	}
	if err := rp.hist.Save(ctx, target); err != nil {
		return err
	}
	rp.screens.Changed(target)
	return nil
}

func (rp *responder) Edit(ctx context.Context, id chat.MessageID, text string) (chat.Message, error) {
	if err := checkText(text); err != nil {
		return chat.Message{}, err
	}
	return rp.messages.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		switch err := rp.messages.alive(r); {
		case err != nil:
			return err
		case !r.Out || r.Type != chat.TypeText:
			return notNow("only your own texts can be edited")
		case r.Talk.Ask:
			return notNow("a message that asks for acknowledgement cannot be edited: recall it and send another")
		case r.Words() == text:
			return nil
		}
		readers := rp.remarks.Readers(r)
		say := history.Record{Type: chat.TypeEdit, Text: text, Burn: r.Burn, Talk: history.Talk{About: new(r.Name()), Turn: 1, For: readers}}
		if r.Talk.Edit != nil {
			say.Talk.Turn = talk.NextTurn(r.Talk.Edit.Turn)
		}
		if err := rp.remark(ctx, rp.remarkAddress(r, r.To(), r.Prec), r, say); err != nil {
			return err
		}
		line := "Correction of " + rp.fallback.which(r) + ": " + text
		if len(line) > chat.MaxText {
			line = text
		}
		rp.fallback.tellOld(ctx, r, content.TypeEdit, line)
		return nil
	})
}

func (rp *responder) React(ctx context.Context, id chat.MessageID, sign string) (chat.Message, error) {
	if !content.IsReaction(sign) {
		return chat.Message{}, &chat.Plain{Text: fmt.Sprintf("a reaction is an emoji or a word of at most %d bytes, without spaces", content.MaxReaction), Is: chat.ErrInvalid}
	}
	return rp.messages.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		var old history.Said
		if i, found := history.SaidBy(r.Talk.Reactions, rp.User); found {
			old = r.Talk.Reactions[i]
		}
		if err := rp.messages.alive(r); err != nil || old.Text == sign {
			return err
		}
		say := history.Record{Type: chat.TypeReaction, Text: sign, Talk: history.Talk{About: new(r.Name()), Turn: talk.NextTurn(old.Turn)}}
		return rp.remark(ctx, rp.remarkAddress(r, r.To(), bundle.Routine), r, say)
	})
}

func (rp *responder) Acknowledge(ctx context.Context, id chat.MessageID) (chat.Message, error) {
	return rp.messages.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		switch st := rp.lifetimes.StateOf(r); {
		case r.Out || !r.Talk.Ask || r.Arch != nil:
			return notNow("that message does not ask you for an acknowledgement")
		case st == chat.StateRecalled || st == chat.StateExpired: // a burned message was read, so it can be acknowledged
			return errEnded
		}
		if failed := rp.remarks.FailedAck(r); failed != nil {
			defer rp.screens.Changed(r)
			return rp.outbox.Retry(ctx, failed)
		}
		if acks, err := rp.remarks.Acks(r); err != nil || len(acks) > 0 {
			return err
		}
		if err := rp.confirmations.NoteRead(ctx, r); err != nil {
			return err
		}
		first, err := rp.hist.Named(nil, talk.Asked(r))
		if err != nil {
			return err
		}
		if first == nil || !first.Talk.Ask || !r.Again() {
			first = r
		}
		a := rp.remarkAddress(r, identity.With(r.By()), r.Prec)
		a.Ack = true
		if err := rp.remark(ctx, a, first, history.Record{Type: chat.TypeAck, Talk: history.Talk{About: new(talk.Asked(r))}}); err != nil {
			return err
		}
		rp.remarks.ShowRepetitions(first)
		return nil
	})
}

// AskAgain resends a message that asks for acknowledgement, in a direct chat, to each reader
// who has not acknowledged it.
func (rp *responder) AskAgain(ctx context.Context, id chat.MessageID, prec bundle.Precedence, key string) (sent []chat.Message, err error) {
	_, err = rp.messages.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		switch err := rp.messages.alive(r); {
		case err != nil:
			return err
		case !r.Out || !r.Talk.Ask:
			return notNow("only your own message that asks for acknowledgement can be resent")
		case r.Synced:
			return notNow("it can be resent from the device that sent it")
		}
		acks, err := rp.remarks.Acks(r)
		if err != nil {
			return err
		}
		for _, u := range rp.fallback.reading(r) {
			if _, answered := history.SaidBy(acks, u); answered || rp.marks.MayWriteTo(identity.With(u)) != nil {
				continue
			}
			act, err := againAct(key, id, u, prec)
			if err != nil {
				return err
			}
			m, err := rp.fallback.direct(ctx, r, u, max(prec, r.Prec), act, r.Text, true)
			if err != nil {
				return err
			}
			sent = append(sent, m)
		}
		return nil
	})
	return sent, err
}

// againAct derives the idempotency key for one recipient's message from the key of an AskAgain
// request.
func againAct(key string, id chat.MessageID, to identity.UserID, p bundle.Precedence) (delivery.Act, error) {
	if key != "" {
		key = fmt.Sprintf("again/%x/%v", sha256.Sum256([]byte(key)), to)
	}
	return delivery.NewAct(key, chat.TypeText, delivery.Address{To: identity.With(to), Prec: p}, id[:])
}
