package talk

import (
	"context"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Messages in hidden (blocked or declined) conversations are stored and acknowledged like any
// others. So a sender cannot detect a block, and all messages appear when the block is lifted.

// A membership records how the user joined a room.
type membership struct {
	times  uint32          // how often the user has joined
	by     identity.UserID // who added the user the last time
	inside bool
}

func (mk *Marks) membership(in identity.Conversation) membership {
	e, known := mk.memberships[in]
	if known && e.inside == mk.rooms.Inside(in) { // otherwise the current batch has changed the membership
		return e
	}
	e = membership{inside: mk.rooms.Inside(in)}
	r, err := mk.rooms.Room(in)
	if err != nil {
		return e // the user does not know this room yet
	}
	for _, s := range r.Steps {
		if !s.Void && (s.Kind == envelope.OpCreate && s.By.Self || s.Kind == envelope.OpAdd && slices.Contains(s.Users, mk.User)) {
			e.times, e.by = e.times+1, s.By.ID
		}
	}
	mk.memberships[in] = e
	return e
}

// Hides reports whether a conversation is hidden from the user, by a block or by declining it.
func (mk *Marks) Hides(in identity.Conversation) bool {
	if in.Kind == identity.Direct {
		return mk.Is(content.MarkBlock, in)
	}
	return mk.declined(in) || mk.addedByBlocked(in)
}

// declined tells whether the user has declined a room, and was not added again since.
func (mk *Marks) declined(in identity.Conversation) bool {
	n := mk.get(content.MarkDecline, in, nil).Value
	return n > 0 && n >= mk.membership(in).times
}

// addedByBlocked reports whether the user is in a room because a blocked person added them
// after the block.
func (mk *Marks) addedByBlocked(in identity.Conversation) bool {
	if !mk.blocksAnyone() || !mk.rooms.Inside(in) {
		return false
	}
	block := mk.get(content.MarkBlock, identity.With(mk.membership(in).by), nil)
	return block.Value > 0 && !slices.Contains(block.Kept, in.ID)
}

// blocksAnyone reports whether the user has blocked anybody. Most users have not, and their
// rooms then need not be examined.
func (mk *Marks) blocksAnyone() bool {
	if mk.blocking == nil {
		mk.blocking = new(len(mk.All(content.MarkBlock)) > 0)
	}
	return *mk.blocking
}

// MayWriteTo returns an error if the conversation is with a blocked person, whose reply would
// not be shown.
func (mk *Marks) MayWriteTo(in identity.Conversation) error {
	if in.Kind == identity.Direct && !in.IsZero() && mk.Hides(in) {
		return &chat.Plain{Text: "you have blocked this person; unblock them first", Is: chat.ErrState}
	}
	return nil
}

// Block hides a person's direct messages. Rooms to which that person has already added the user
// stay visible.
func (mk *Marks) Block(ctx context.Context, in identity.Conversation) error {
	m := content.Mark{Kind: content.MarkBlock, In: in, Value: 1}
	for _, c := range mk.joinedRooms() {
		if mk.membership(c).by == in.User() && len(m.Kept) < content.MaxKept {
			m.Kept = append(m.Kept, c.ID)
		}
	}
	return mk.Set(ctx, m)
}

// Decline leaves a room and hides it from the list.
func (mk *Marks) Decline(ctx context.Context, in identity.Conversation) error {
	if mk.rooms.Inside(in) {
		if _, err := mk.rooms.Change(ctx, in, room.Change{Kind: envelope.OpLeave}); err != nil {
			return err
		}
	}
	if mk.hist.Closed() {
		return chat.ErrLocked
	}
	return mk.Set(ctx, content.Mark{Kind: content.MarkDecline, In: in, Value: max(1, mk.membership(in).times)})
}

func (mk *Marks) joinedRooms() (out []identity.Conversation) {
	for _, c := range mk.hist.Convs {
		if mk.rooms.Inside(c.To()) {
			out = append(out, c.To())
		}
	}
	slices.SortFunc(out, identity.Conversation.Compare)
	return out
}

// FollowRooms must be called when rooms have changed. It declines the rooms to which a blocked
// person has added the user.
func (mk *Marks) FollowRooms(ctx context.Context) {
	clear(mk.memberships)
	if !mk.blocksAnyone() {
		return
	}
	for _, in := range mk.joinedRooms() {
		if mk.hist.Closed() || !mk.addedByBlocked(in) {
			continue
		}
		if err := mk.Decline(ctx, in); err != nil && !history.Quiet(err) {
			mk.Cfg.Log.Warn("chat: a room of somebody who is blocked is hidden, and not left", "err", err)
		}
	}
}
