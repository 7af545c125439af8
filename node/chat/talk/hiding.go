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

// What is hidden is kept and receipted as anything else. So its sender learns nothing of
// a block, and all is there when the block is lifted.

// An entry is how the user came into a room.
type entry struct {
	times  uint32
	by     identity.UserID // the last time
	inside bool
}

func (mk *Marks) entry(in identity.Conversation) entry {
	e, known := mk.entries[in]
	if known && e.inside == mk.rooms.Inside(in) { // else the batch that is being opened has changed it
		return e
	}
	e = entry{inside: mk.rooms.Inside(in)}
	r, err := mk.rooms.Room(in)
	if err != nil {
		return e // no room of this user, so far
	}
	for _, s := range r.Steps {
		if !s.Void && (s.Kind == envelope.OpCreate && s.By.Self || s.Kind == envelope.OpAdd && slices.Contains(s.Users, mk.User)) {
			e.times, e.by = e.times+1, s.By.ID
		}
	}
	mk.entries[in] = e
	return e
}

// Hides tells whether a conversation is kept from the user's eyes.
func (mk *Marks) Hides(in identity.Conversation) bool {
	if in.Kind == identity.Direct {
		return mk.Is(content.MarkBlock, in)
	}
	return mk.declined(in) || mk.unwanted(in)
}

// declined tells whether the user has declined a room, and was not added again since.
func (mk *Marks) declined(in identity.Conversation) bool {
	n := mk.get(content.MarkDecline, in, nil).Value
	return n > 0 && n >= mk.entry(in).times
}

// unwanted tells whether the user is in a room that somebody has brought while blocked.
func (mk *Marks) unwanted(in identity.Conversation) bool {
	if !mk.blocks() || !mk.rooms.Inside(in) {
		return false
	}
	block := mk.get(content.MarkBlock, identity.With(mk.entry(in).by), nil)
	return block.Value > 0 && !slices.Contains(block.Kept, in.ID)
}

// blocks tells whether anybody is blocked. Most users are spared a look at their rooms by it.
func (mk *Marks) blocks() bool {
	if mk.blocking == nil {
		mk.blocking = new(len(mk.All(content.MarkBlock)) > 0)
	}
	return *mk.blocking
}

// MayWriteTo refuses somebody whose answer would not be shown.
func (mk *Marks) MayWriteTo(in identity.Conversation) error {
	if in.Kind == identity.Direct && !in.IsZero() && mk.Hides(in) {
		return &chat.Plain{Text: "you have blocked this person; unblock them first", Is: chat.ErrState}
	}
	return nil
}

// Block hides a person's direct mail. Rooms that they have brought so far stay.
func (mk *Marks) Block(ctx context.Context, in identity.Conversation) error {
	m := content.Mark{Kind: content.MarkBlock, In: in, Value: 1}
	for _, c := range mk.inside() {
		if mk.entry(c).by == in.User() && len(m.Kept) < content.MaxKept {
			m.Kept = append(m.Kept, c.ID)
		}
	}
	return mk.Set(ctx, m)
}

// Decline leaves a room and takes it from the list.
func (mk *Marks) Decline(ctx context.Context, in identity.Conversation) error {
	if mk.rooms.Inside(in) {
		if _, err := mk.rooms.Change(ctx, in, room.Change{Kind: envelope.OpLeave}); err != nil {
			return err
		}
	}
	if mk.hist.Closed() {
		return chat.ErrLocked
	}
	return mk.Set(ctx, content.Mark{Kind: content.MarkDecline, In: in, Value: max(1, mk.entry(in).times)})
}

func (mk *Marks) inside() (out []identity.Conversation) {
	for _, c := range mk.hist.Convs {
		if mk.rooms.Inside(c.To()) {
			out = append(out, c.To())
		}
	}
	slices.SortFunc(out, identity.Conversation.Compare)
	return out
}

// FollowRooms is called when rooms have changed. It declines those that blocked people
// have brought.
func (mk *Marks) FollowRooms(ctx context.Context) {
	clear(mk.entries)
	if !mk.blocks() {
		return
	}
	for _, in := range mk.inside() {
		if mk.hist.Closed() || !mk.unwanted(in) {
			continue
		}
		if err := mk.Decline(ctx, in); err != nil && !history.Quiet(err) {
			mk.Cfg.Log.Warn("chat: a room of somebody who is blocked is hidden, and not left", "err", err)
		}
	}
}
