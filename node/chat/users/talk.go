package users

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/talk"
)

// Talk returns what the user does with messages and conversations that exist.
func (s *Session) Talk() chat.Talk { return talker{s} }

type talker struct{ s *Session }

func notNow(text string) error { return &chat.Plain{Text: text, Is: chat.ErrState} }

var errEnded = notNow("that message has expired, was erased after reading, or was recalled")

func checkText(text string) error {
	if text == "" || len(text) > chat.MaxText || !utf8.ValidString(text) {
		return fmt.Errorf("chat: a text has 1 to %d bytes of UTF-8, this one has %d: %w", chat.MaxText, len(text), chat.ErrInvalid)
	}
	return nil
}

// alive refuses a message of which the user sees no content.
func (tk talker) alive(r *history.Record) error {
	switch p := tk.s.parts; {
	case r.Gone || p.Lifetimes.Ending(r) != delivery.EndsLater:
		return errEnded
	case r.Arch != nil:
		return chat.ErrReceiveOnly
	case r.Live():
		return notNow("a live position is replaced by the next, so nothing can refer to it")
	}
	return nil
}

// fillText makes a new row the text of a draft.
func (tk talker) fillText(r *history.Record, d chat.Draft) error {
	r.Type, r.Text, r.Burn = chat.TypeText, d.Text, int64(d.Burn/time.Second)
	r.Talk = history.Talk{Mentions: tk.s.parts.Remarks.Mentions(d.To, d.Text), Ask: d.Ask, ClientID: append([]byte(nil), d.ClientID...)}
	if d.ReplyTo.IsZero() {
		return nil
	}
	of, err := tk.s.parts.Lifetimes.Shown(d.ReplyTo)
	switch {
	case errors.Is(history.NotFound(err), chat.ErrNotFound):
		return &chat.Plain{Text: "the message to reply to is not here; nothing was sent", Is: chat.ErrNotFound}
	case err != nil:
		return err
	case of.To() != d.To:
		return &chat.Plain{Text: "a reply goes to the conversation of its message; nothing was sent", Is: chat.ErrInvalid}
	}
	r.Talk.Reply = new(of.Name())
	return nil
}

// beside is the address of what is sent about a message, and ends with it.
func (tk talker) beside(of *history.Record, to identity.Conversation, p bundle.Precedence) delivery.Address {
	return delivery.Address{To: to, Prec: p, Ttl: max(of.Left(tk.s.Elapsed()), chat.MinTTL)}
}

// remark sends the type, text and timers of say. The message changes only when that
// is durable; after a crash in between the next login catches up.
func (tk talker) remark(ctx context.Context, a delivery.Address, of *history.Record, say history.Record) error {
	p := tk.s.parts
	if say.Type != chat.TypeAck && p.Remarks.OldArchive(history.RemarkKinds[say.Type]) {
		return notNow("the archive's node needs an update before it can record that; nothing was sent")
	}
	r, _, err := p.Outbox.Send(ctx, a, delivery.Act{}, func(r *history.Record, _ *history.Tx) error {
		r.Type, r.Text, r.Talk, r.Burn, r.Ends = say.Type, say.Text, say.Talk, say.Burn, min(r.Ends, of.Ends)
		return nil
	})
	if err != nil || !p.Remarks.Fold(of, r) {
		return err
	}
	if err := p.Hist.Save(ctx, of); err != nil {
		return err
	}
	p.Screens.Changed(of)
	return nil
}

func (tk talker) Edit(ctx context.Context, id chat.MessageID, text string) (chat.Message, error) {
	if err := checkText(text); err != nil {
		return chat.Message{}, err
	}
	return tk.s.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		switch err := tk.alive(r); {
		case err != nil:
			return err
		case !r.Out || r.Type != chat.TypeText:
			return notNow("only your own texts can be edited")
		case r.Talk.Ask:
			return notNow("a message that asks for acknowledgement cannot be edited: recall it and send another")
		case r.Words() == text:
			return nil
		}
		readers := tk.s.parts.Remarks.Readers(r)
		say := history.Record{Type: chat.TypeEdit, Text: text, Burn: r.Burn, Talk: history.Talk{About: new(r.Name()), Turn: 1, For: readers}}
		if r.Talk.Edit != nil {
			say.Talk.Turn = talk.NextTurn(r.Talk.Edit.Turn)
		}
		if err := tk.remark(ctx, tk.beside(r, r.To(), r.Prec), r, say); err != nil {
			return err
		}
		line := "Correction of " + tk.which(r) + ": " + text
		if len(line) > chat.MaxText {
			line = text
		}
		tk.tellOld(ctx, r, content.TypeEdit, line)
		return nil
	})
}

// which names an own message for somebody whose device knows no names of messages.
func (tk talker) which(r *history.Record) string {
	s := "my message of " + tk.s.parts.Stamps.Wrote(r).UTC().Format("2 Jan 15:04 UTC")
	if r.Kind != identity.Direct {
		s += " in “" + tk.s.parts.People.Partner(r.To()).Name + "”"
	}
	return s
}

// tellOld writes a plain line to each reader of an own message who sees it, and does not
// understand a kind of content. The line ends and is recalled with the message.
func (tk talker) tellOld(ctx context.Context, of *history.Record, kind envelope.Type, line string) {
	p := tk.s.parts
	for _, u := range tk.reading(of) {
		if p.Hist.Closed() || !p.Remarks.Old(u, kind) || kind == content.TypeEdit && of.Kind == chat.KindRoom && p.Rooms.Old(u) {
			continue
		}
		if _, err := tk.direct(ctx, of, u, of.Prec, delivery.Act{}, line, false); err != nil && !history.Quiet(err) {
			tk.s.Cfg.Log.Warn("chat: cannot send fallback text to a recipient on an earlier release", "err", err)
		}
	}
}

// askOld tells readers who cannot acknowledge a message what it asks.
func (tk talker) askOld(ctx context.Context, r *history.Record) {
	if r.Talk.Ask {
		tk.tellOld(ctx, r, content.TypeAck, "Please answer that you have read "+tk.which(r)+". Your node needs an update to acknowledge it.")
	}
}

// reading are the readers of an own message who are in its conversation still.
func (tk talker) reading(r *history.Record) []identity.UserID {
	members := tk.s.parts.People.Others(r.To())
	return slices.DeleteFunc(tk.s.parts.Remarks.Readers(r), func(u identity.UserID) bool { return !slices.Contains(members, u) })
}

// direct sends one person a text about an own message.
func (tk talker) direct(ctx context.Context, of *history.Record, to identity.UserID, p bundle.Precedence, by delivery.Act, text string, ask bool) (chat.Message, error) {
	r, fresh, err := tk.s.parts.Outbox.Send(ctx, tk.beside(of, identity.With(to), p), by, func(r *history.Record, _ *history.Tx) error {
		r.Type, r.Text, r.Burn, r.Talk = chat.TypeText, text, of.Burn, history.Talk{About: new(talk.Asked(of)), Ask: ask}
		return nil
	})
	if err != nil {
		return chat.Message{}, err
	}
	m := tk.s.views.view(r)
	if fresh {
		tk.s.parts.Screens.Tell(chat.Update{Kind: chat.UpdateMessage, Message: &m})
		tk.askOld(ctx, r)
	}
	return m, nil
}

func (tk talker) React(ctx context.Context, id chat.MessageID, sign string) (chat.Message, error) {
	if !content.IsReaction(sign) {
		return chat.Message{}, &chat.Plain{Text: fmt.Sprintf("a reaction is an emoji or a word of at most %d bytes, without spaces", content.MaxReaction), Is: chat.ErrInvalid}
	}
	return tk.s.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		var old history.Said
		if i, found := history.SaidBy(r.Talk.Reactions, tk.s.User); found {
			old = r.Talk.Reactions[i]
		}
		if err := tk.alive(r); err != nil || old.Text == sign {
			return err
		}
		say := history.Record{Type: chat.TypeReaction, Text: sign, Talk: history.Talk{About: new(r.Name()), Turn: talk.NextTurn(old.Turn)}}
		return tk.remark(ctx, tk.beside(r, r.To(), bundle.Routine), r, say)
	})
}

func (tk talker) Acknowledge(ctx context.Context, id chat.MessageID) (chat.Message, error) {
	p := tk.s.parts
	return tk.s.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		switch st := p.Lifetimes.StateOf(r); {
		case r.Out || !r.Talk.Ask || r.Arch != nil:
			return notNow("that message does not ask you for an acknowledgement")
		case st == chat.StateRecalled || st == chat.StateExpired: // one that has burnt was read
			return errEnded
		}
		if failed := p.Remarks.FailedAck(r); failed != nil {
			defer p.Screens.Changed(r)
			return p.Outbox.Retry(ctx, failed)
		}
		if acks, err := p.Remarks.Acks(r); err != nil || len(acks) > 0 {
			return err
		}
		if err := p.Confirmations.NoteRead(ctx, r); err != nil {
			return err
		}
		first, err := p.Hist.Named(nil, talk.Asked(r))
		if err != nil {
			return err
		}
		if first == nil || !first.Talk.Ask || !r.Again() {
			first = r
		}
		a := tk.beside(r, identity.With(r.By()), r.Prec)
		a.Ack = true
		if err := tk.remark(ctx, a, first, history.Record{Type: chat.TypeAck, Talk: history.Talk{About: new(talk.Asked(r))}}); err != nil {
			return err
		}
		p.Remarks.ShowRepetitions(first)
		return nil
	})
}

func (tk talker) AskAgain(ctx context.Context, id chat.MessageID, prec bundle.Precedence, once string) (sent []chat.Message, err error) {
	p := tk.s.parts
	_, err = tk.s.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		switch err := tk.alive(r); {
		case err != nil:
			return err
		case !r.Out || !r.Talk.Ask:
			return notNow("only your own message that asks for acknowledgement can be resent")
		case r.Synced:
			return notNow("it can be resent from the device that sent it")
		}
		acks, err := p.Remarks.Acks(r)
		if err != nil {
			return err
		}
		for _, u := range tk.reading(r) {
			if _, answered := history.SaidBy(acks, u); answered || p.Marks.MayWriteTo(identity.With(u)) != nil {
				continue
			}
			by, err := againAct(once, id, u, prec)
			if err != nil {
				return err
			}
			m, err := tk.direct(ctx, r, u, max(prec, r.Prec), by, r.Text, true)
			if err != nil {
				return err
			}
			sent = append(sent, m)
		}
		return nil
	})
	return sent, err
}

// againAct names one of the messages that an act makes.
func againAct(once string, id chat.MessageID, to identity.UserID, p bundle.Precedence) (delivery.Act, error) {
	if once != "" {
		once = fmt.Sprintf("again/%x/%v", sha256.Sum256([]byte(once)), to)
	}
	return delivery.NewAct(once, chat.TypeText, delivery.Address{To: identity.With(to), Prec: p}, id[:])
}
