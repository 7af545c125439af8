package users

import (
	"context"
	"slices"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/talk"
)

// markValue encodes a boolean as the value of a mark.
func markValue(on bool) uint32 {
	if on {
		return 1
	}
	return 0
}

// flags sets and lists a user's private marks: stars, mutes, pins and blocks.
type flags struct {
	base
	people   *epochs.People
	marks    *talk.Marks
	screens  *delivery.Screens
	shares   *delivery.Shares
	inbox    *delivery.Inbox
	views    *views
	messages *messages
}

func (fl *flags) Star(ctx context.Context, id chat.MessageID, on bool) (chat.Message, error) {
	return fl.messages.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		if err := fl.messages.alive(r); err != nil && on {
			return err
		}
		return fl.marks.Set(ctx, content.Mark{Kind: content.MarkStar, In: r.To(), Of: new(r.Name()), Value: markValue(on)})
	})
}

func (fl *flags) Starred(context.Context) (out []chat.Message, err error) {
	if err := fl.lock(); err != nil {
		return nil, err
	}
	defer fl.mu.Unlock()
	var found []*history.Record
	for _, m := range fl.marks.All(content.MarkStar) {
		r, err := fl.hist.Named(nil, *m.Of)
		if err != nil {
			return nil, err
		}
		if r != nil && fl.messages.alive(r) == nil && !fl.marks.Hides(r.To()) {
			found = append(found, r)
		}
	}
	slices.SortFunc(found, func(a, b *history.Record) int { return fl.views.compareByLocalTime(b, a) })
	for _, r := range found[:min(len(found), chat.MaxPage)] {
		out = append(out, fl.views.view(r))
	}
	return out, nil
}

func (fl *flags) Delete(ctx context.Context, id chat.MessageID) error {
	_, err := fl.messages.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		if fl.messages.underway(r) {
			return notNow("it has not reached all its readers: recall it, or delete it when it has")
		}
		if fl.views.index.open.reports.keepsOpen(r) {
			return notNow("it reopens a report: delete the steps before it first")
		}
		err := fl.marks.Set(ctx, content.Mark{Kind: content.MarkDelete, In: r.To(), Of: new(r.Name()), Value: 1})
		if err != nil || fl.hist.Closed() {
			return err
		}
		t := fl.hist.Begin()
		fl.messages.repairs.NoteDeleted(t, r)
		return fl.hist.CommitRows(ctx, t)
	})
	return err
}

// mayMark validates all of a change before any of it is applied.
func (fl *flags) mayMark(c identity.Conversation, ch chat.MarkChange) error {
	invalid := func(text string) error { return &chat.Plain{Text: text, Is: chat.ErrInvalid} }
	switch {
	case c.IsZero() || c == identity.With(fl.User) && ch.Blocked != nil:
		return invalid("name a conversation; nobody blocks themselves")
	case ch.Blocked != nil && c.Kind != identity.Direct:
		return invalid("only a person is blocked; a group or room is declined")
	case ch.Declined != nil && c.Kind != chat.KindRoom:
		return invalid("only a group or room is declined; a person is blocked")
	case c.Kind == identity.Direct && fl.people.Unknown(c.ID), c.Kind != identity.Direct && fl.hist.Convs[fl.hist.ConvOf(c)] == nil:
		return &chat.Plain{Text: "no such person, group or room is known here", Is: chat.ErrNotFound}
	}
	return nil
}

func (fl *flags) Mark(ctx context.Context, c identity.Conversation, ch chat.MarkChange) (_ chat.Marked, err error) {
	if err := fl.lock(); err != nil {
		return chat.Marked{}, err
	}
	defer fl.mu.Finish(&err)
	if err := fl.mayMark(c, ch); err != nil {
		return chat.Marked{}, err
	}
	ctx = context.WithoutCancel(ctx)
	for i, on := range []*bool{ch.Muted, ch.Pinned, ch.Blocked, ch.Declined} {
		if on == nil {
			continue
		}
		if err := fl.set(ctx, content.MarkMute+content.MarkKind(i), c, *on); err != nil {
			return chat.Marked{}, err
		}
		fl.inbox.FollowRooms(ctx)
		if fl.hist.Closed() {
			return chat.Marked{}, chat.ErrLocked
		}
	}
	if ch.Unread != nil {
		if err := fl.marks.SetUnread(c, *ch.Unread); err != nil {
			return chat.Marked{}, err
		}
		fl.screens.Tell(chat.Update{Kind: chat.UpdateMarks, Room: c})
	}
	return fl.marked(c), nil
}

func (fl *flags) set(ctx context.Context, k content.MarkKind, c identity.Conversation, on bool) error {
	switch {
	case k == content.MarkBlock && on:
		if _, sharing := fl.shares.LiveShares()[c]; sharing {
			if _, err := fl.shares.Stop(ctx, c); err != nil {
				return err
			}
		}
		return fl.marks.Block(ctx, c)
	case k == content.MarkDecline && on:
		return fl.marks.Decline(ctx, c)
	}
	return fl.marks.Set(ctx, content.Mark{Kind: k, In: c, Value: markValue(on)})
}

func (fl *flags) marked(c identity.Conversation) chat.Marked {
	return chat.Marked{In: c, With: fl.people.Partner(c), Marks: fl.marks.Of(c)}
}

func (fl *flags) Marked(context.Context) (out []chat.Marked, err error) {
	if err := fl.lock(); err != nil {
		return nil, err
	}
	defer fl.mu.Unlock()
	var all []identity.Conversation
	for _, m := range fl.marks.All(content.MarkMute, content.MarkPin, content.MarkBlock, content.MarkDecline) {
		if h := fl.hist; m.In.Kind == identity.Direct || h.Convs[h.ConvOf(m.In)] != nil { // skip rooms that were deleted here
			all = append(all, m.In)
		}
	}
	for _, c := range fl.hist.Convs {
		all = append(all, c.To()) // it may be marked as unread
	}
	slices.SortFunc(all, identity.Conversation.Compare)
	for _, c := range slices.Compact(all) {
		if m := fl.marked(c); m.Marks != (chat.Marks{}) {
			out = append(out, m)
		}
	}
	return out, nil
}
