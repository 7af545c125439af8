package users

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/items"
	"outrider/node/chat/talk"
)

// An OpenMessage is a received order that the user has not acknowledged, or an urgent message
// from this device that a recipient has not confirmed or that may be a report.
type OpenMessage struct {
	chat.Message
	Missing []Unconfirmed // for a sent message, sorted by name
	Alerted bool          // a client has alerted the user to Missing
	// AlertedAt is when a client last did so.
	AlertedAt time.Time
}

// Unconfirmed names a recipient who has not confirmed a message.
type Unconfirmed struct {
	chat.Person
	Reason string // a code; see unconfirmedReason
}

// obligations finds the messages and items that still need somebody's action.
type obligations struct {
	base
	open     *openRows
	items    *items.Shelf
	remarks  *talk.Remarks
	views    *views
	finder   *finder
	messages *messages
}

// OpenMessages lists the user's open messages in no particular order. An order and its
// repetitions count once.
func (ob *obligations) OpenMessages(ctx context.Context) ([]OpenMessage, error) {
	if err := ob.finder.indexer.needUrgent(ctx); err != nil {
		return nil, err
	}
	var ids []chat.MessageID
	err := ob.locked(func() error {
		ids = slices.Collect(maps.Keys(ob.open.messages))
		return nil
	})
	found := map[content.MessageName]OpenMessage{}
	for i := 0; i < len(ids) && err == nil; i++ {
		err = ob.finder.step(ctx, func() error { return ob.collect(ids[i], found) })
	}
	return slices.Collect(maps.Values(found)), err
}

// collect adds the message of an indexed row to found if it is open. A settled one leaves the
// index until its row changes.
func (ob *obligations) collect(id chat.MessageID, found map[content.MessageName]OpenMessage) error {
	r, err := ob.messageOf(id)
	if r == nil || err != nil {
		return err
	}
	reminder := r.CurrentReminder()
	m := OpenMessage{Message: ob.views.view(r), Alerted: reminder.Alerted}
	if m.Alerted {
		m.AlertedAt = clockBase(ob.Cfg.Clock).Add(time.Duration(reminder.AlertedAt) * time.Millisecond)
	}
	name := r.Name()
	var open bool
	if r.Out {
		m.Missing = ob.missing(m.Message)
		waits := len(m.Missing) > 0 || mayBeReport(r) // a report waits for a taker
		open = waits && mayBeOpen(r) && !ob.repeatsUrgent(r)
	} else {
		name = talk.Asked(r)
		open = len(m.Answers) > 0 && m.Answers[0].At.IsZero() && m.State != chat.StateExpired
	}
	if !open {
		delete(ob.open.messages, id)
	} else if m.Withheld == "" && m.Sent.After(found[name].Sent) {
		found[name] = m
	}
	return nil
}

// messageOf returns the visible message of a row, or nil. For an acknowledgement, that is its order.
func (ob *obligations) messageOf(id chat.MessageID) (*history.Record, error) {
	r, err := ob.hist.Get(id)
	if err == nil && r.Type == chat.TypeAck && r.Talk.About != nil {
		r, err = ob.hist.Named(nil, *r.Talk.About)
	}
	if errors.Is(history.NotFound(err), chat.ErrNotFound) {
		return nil, nil
	}
	if r == nil || err != nil {
		return nil, err
	}
	return ob.finder.shown(r.Msg)
}

// repeatsUrgent reports whether r repeats a message that is an obligation itself, or explains it to
// an earlier release.
func (ob *obligations) repeatsUrgent(r *history.Record) bool {
	if r.Talk.About != nil && !r.Again() {
		explained, _ := ob.hist.Named(nil, *r.Talk.About)
		return explained != nil && explained.State != chat.StateRecalled
	}
	if !r.Again() {
		return false
	}
	first, _ := ob.hist.Named(nil, talk.Asked(r)) // the repetition stands in for an unreadable original
	return first != nil && mayBeOpen(first)
}

// missing returns the recipients who have not confirmed a sent message.
func (ob *obligations) missing(m chat.Message) (out []Unconfirmed) {
	readers := m.Readers
	if m.In.Kind == identity.Direct {
		readers = []chat.Reader{{Person: m.To, State: m.State, Fetched: m.Fetched}}
	}
	tellsReads := func(u identity.UserID) bool { return ob.Cfg.Policies.Policy(u).NoReadReceipts == "" }
	for _, reader := range readers {
		reason := unconfirmedReason(m, reader, tellsReads(ob.User) && tellsReads(reader.ID))
		if reason != "" && reader.ID != ob.User {
			out = append(out, Unconfirmed{reader.Person, reason})
		}
	}
	slices.SortFunc(out, func(a, b Unconfirmed) int { return cmp.Or(cmp.Compare(a.Name, b.Name), a.ID.Compare(b.ID)) })
	return out
}

// unconfirmedReason returns "" if the reader has confirmed the message. An order is confirmed by
// its acknowledgement, and any other message by reading it. Where a policy forbids read receipts,
// arrival on a client is all that can be known.
func unconfirmedReason(m chat.Message, reader chat.Reader, readReceipts bool) string {
	var answer chat.Answer
	if i := slices.IndexFunc(m.Answers, func(a chat.Answer) bool { return a.ID == reader.ID }); i >= 0 {
		answer = m.Answers[i]
	}
	read := reader.State == chat.StateRead || reader.Fetched && !readReceipts
	switch {
	case !answer.At.IsZero(), read && !m.Ask:
		return ""
	case read && answer.Old:
		return "outdated"
	case read:
		return "unacknowledged"
	case m.State == chat.StateExpired, m.Reason.Code == history.ReasonUnread:
		return "expired"
	case reader.Fetched:
		return "unread"
	case reader.State == chat.StateDelivered, reader.State == chat.StateAtNode && m.In.Kind == identity.Direct:
		return "at_node"
	case reader.State == chat.StateWaiting:
		return "no_keys"
	case reader.State == chat.StateFailed:
		return "failed"
	case m.Reason.Code == "no_contact":
		return "no_contact"
	}
	return "underway"
}

// NoteAlerted records that the user was alerted to an unconfirmed message.
func (ob *obligations) NoteAlerted(ctx context.Context, id chat.MessageID) error {
	return ob.changeReminder(ctx, id, func(rem *history.Reminder) {
		rem.Alerted = true
		rem.AlertedAt = ob.Cfg.Clock.Elapsed().Milliseconds()
	})
}

// DismissUnconfirmed takes an own urgent message out of OpenMessages until it is edited. Its
// delivery goes on.
func (ob *obligations) DismissUnconfirmed(ctx context.Context, id chat.MessageID) error {
	return ob.changeReminder(ctx, id, func(rem *history.Reminder) { rem.Dismissed = true })
}

func (ob *obligations) changeReminder(ctx context.Context, id chat.MessageID, change func(*history.Reminder)) error {
	_, err := ob.messages.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		if !r.Out || r.Prec < bundle.Immediate {
			return notNow("that is not an urgent message of yours; to settle an order, acknowledge it")
		}
		r.Reminder = r.CurrentReminder()
		change(&r.Reminder)
		if err := ob.hist.Save(ctx, r); err != nil {
			return err
		}
		ob.messages.screens.Changed(r)
		return nil
	})
	return err
}

// PersonalItems lists the personal items of all spaces, including deleted ones, by ascending
// version. Unlike Items.List, it does not read the other objects of the map.
func (ob *obligations) PersonalItems(ctx context.Context) (out []chat.Item, err error) {
	all, err := ob.Personals(ctx)
	for _, p := range all {
		if !p.Lapsed {
			out = append(out, p.Item)
		}
	}
	return out, err
}

// Personals is like PersonalItems, and also lists the emergencies that have expired.
func (ob *obligations) Personals(ctx context.Context) (out []items.Personal, err error) {
	if err := ob.finder.indexer.needUrgent(ctx); err != nil {
		return nil, err
	}
	err = ob.locked(func() error {
		listed := map[itemName]bool{}
		for _, name := range ob.open.personal {
			if listed[name] {
				continue
			}
			listed[name] = true
			list, err := ob.items.Personals(name.space, name.key)
			if err != nil {
				return err
			}
			out = append(out, list...)
		}
		return nil
	})
	slices.SortFunc(out, func(a, b items.Personal) int { return cmp.Compare(a.Version, b.Version) })
	return out, err
}
