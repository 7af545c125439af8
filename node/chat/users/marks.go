package users

import (
	"context"
	"slices"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

func value(on bool) uint32 {
	if on {
		return 1
	}
	return 0
}

func (tk talker) Star(ctx context.Context, id chat.MessageID, on bool) (chat.Message, error) {
	return tk.s.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		if err := tk.alive(r); err != nil && on {
			return err
		}
		return tk.s.parts.Marks.Set(ctx, content.Mark{Kind: content.MarkStar, In: r.To(), Of: new(r.Name()), Value: value(on)})
	})
}

func (tk talker) Starred(context.Context) (out []chat.Message, err error) {
	if err := tk.s.enter(); err != nil {
		return nil, err
	}
	defer tk.s.mu.Unlock()
	var found []*history.Record
	for _, m := range tk.s.parts.Marks.All(content.MarkStar) {
		r, err := tk.s.parts.Hist.Named(nil, *m.Of)
		if err != nil {
			return nil, err
		}
		if r != nil && tk.alive(r) == nil && !tk.s.parts.Marks.Hides(r.To()) {
			found = append(found, r)
		}
	}
	slices.SortFunc(found, func(a, b *history.Record) int { return tk.s.views.newer(b, a) })
	for _, r := range found[:min(len(found), chat.MaxPage)] {
		out = append(out, tk.s.views.view(r))
	}
	return out, nil
}

func (tk talker) Delete(ctx context.Context, id chat.MessageID) error {
	p := tk.s.parts
	_, err := tk.s.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		if tk.underway(r) {
			return notNow("it has not reached all its readers: recall it, or delete it when it has")
		}
		return p.Marks.Set(ctx, content.Mark{Kind: content.MarkDelete, In: r.To(), Of: new(r.Name()), Value: 1})
	})
	return err
}

// underway tells whether a reader would lose a message, or its edit, if it were shredded here.
func (tk talker) underway(r *history.Record) bool {
	_, open := tk.s.parts.Undelivered.Ids[r.Msg]
	return open && !r.Gone && !r.Unreceipted() || r.Unsent() || tk.s.views.editPending(r)
}

// mayMark refuses a change as a whole.
func (tk talker) mayMark(c identity.Conversation, ch chat.MarkChange) error {
	invalid := func(text string) error { return &chat.Plain{Text: text, Is: chat.ErrInvalid} }
	switch {
	case c.IsZero() || c == identity.With(tk.s.User) && ch.Blocked != nil:
		return invalid("name a conversation; nobody blocks themselves")
	case ch.Blocked != nil && c.Kind != identity.Direct:
		return invalid("only a person is blocked; a group or room is declined")
	case ch.Declined != nil && c.Kind != chat.KindRoom:
		return invalid("only a group or room is declined; a person is blocked")
	case c.Kind == identity.Direct && tk.s.parts.People.Unknown(c.ID), c.Kind != identity.Direct && tk.s.parts.Hist.Convs[tk.s.parts.Hist.ConvOf(c)] == nil:
		return &chat.Plain{Text: "no such person, group or room is known here", Is: chat.ErrNotFound}
	}
	return nil
}

func (tk talker) Mark(ctx context.Context, c identity.Conversation, ch chat.MarkChange) (chat.Marked, error) {
	if err := tk.s.enter(); err != nil {
		return chat.Marked{}, err
	}
	defer tk.s.mu.Unlock()
	if err := tk.mayMark(c, ch); err != nil {
		return chat.Marked{}, err
	}
	ctx = context.WithoutCancel(ctx)
	for i, on := range []*bool{ch.Muted, ch.Pinned, ch.Blocked, ch.Declined} {
		if on == nil {
			continue
		}
		if err := tk.set(ctx, content.MarkMute+content.MarkKind(i), c, *on); err != nil {
			return chat.Marked{}, err
		}
		if tk.s.parts.Inbox.FollowRooms(ctx); tk.s.parts.Hist.Closed() {
			return chat.Marked{}, chat.ErrLocked
		}
	}
	if ch.Unread != nil {
		if err := tk.s.parts.Marks.SetUnread(c, *ch.Unread); err != nil {
			return chat.Marked{}, err
		}
		tk.s.parts.Screens.Tell(chat.Update{Kind: chat.UpdateMarks, Room: c})
	}
	return tk.marked(c), nil
}

func (tk talker) set(ctx context.Context, k content.MarkKind, c identity.Conversation, on bool) error {
	p := tk.s.parts
	switch {
	case k == content.MarkBlock && on:
		if _, sharing := p.Shares.LiveShares()[c]; sharing {
			if _, err := p.Shares.Stop(ctx, c); err != nil {
				return err
			}
		}
		return p.Marks.Block(ctx, c)
	case k == content.MarkDecline && on:
		return p.Marks.Decline(ctx, c)
	}
	return p.Marks.Set(ctx, content.Mark{Kind: k, In: c, Value: value(on)})
}

func (tk talker) marked(c identity.Conversation) chat.Marked {
	return chat.Marked{In: c, With: tk.s.parts.People.Partner(c), Marks: tk.s.parts.Marks.Of(c)}
}

func (tk talker) Marked(context.Context) (out []chat.Marked, err error) {
	if err := tk.s.enter(); err != nil {
		return nil, err
	}
	defer tk.s.mu.Unlock()
	var all []identity.Conversation
	for _, m := range tk.s.parts.Marks.All(content.MarkMute, content.MarkPin, content.MarkBlock, content.MarkDecline) {
		if h := tk.s.parts.Hist; m.In.Kind == identity.Direct || h.Convs[h.ConvOf(m.In)] != nil { // not of a room that is forgotten
			all = append(all, m.In)
		}
	}
	for _, c := range tk.s.parts.Hist.Convs {
		all = append(all, c.To()) // it may be marked as unread
	}
	slices.SortFunc(all, identity.Conversation.Compare)
	for _, c := range slices.Compact(all) {
		if m := tk.marked(c); m.Marks != (chat.Marks{}) {
			out = append(out, m)
		}
	}
	return out, nil
}
