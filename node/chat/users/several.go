package users

import (
	"context"
	"fmt"
	"slices"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/search"
)

// Read marks the given messages of a conversation as read, and schedules their read receipts.
func (f *finder) Read(ctx context.Context, c identity.Conversation, ids []chat.MessageID) error {
	return f.ReadRevisions(ctx, c, ids, nil)
}

// ReadRevisions is like Read, but skips a message that has changed since it was displayed.
// revisions is nil, or has the displayed chat.Said.Revision of each message.
func (f *finder) ReadRevisions(ctx context.Context, c identity.Conversation, ids []chat.MessageID, revisions []string) error {
	if len(ids) > chat.MaxPage {
		return &chat.Plain{Text: fmt.Sprintf("name at most %d messages at a time", chat.MaxPage), Is: chat.ErrInvalid}
	}
	if _, err := f.convOf(ctx, c); err != nil {
		return err
	}
	displayed := map[chat.MessageID]string{}
	for i, revision := range revisions {
		displayed[ids[i]] = revision
	}
	ids = slices.Clone(ids)
	slices.SortFunc(ids, func(a, b chat.MessageID) int { return slices.Compare(a[:], b[:]) })
	return f.eachRow(ctx, slices.Compact(ids), func(rows []*history.Record) error {
		rows = slices.DeleteFunc(rows, func(r *history.Record) bool {
			return r.To() != c || !f.unread(r) || revisions != nil && displayed[r.Msg] != r.Revision()
		})
		return f.change(ctx, rows, func(t *history.Tx, r *history.Record) {
			f.lifetimes.MarkDisplayed(t, r)
			f.receipts.ConfirmRow(t, content.TypeRead, r)
			t.Then(func() { f.screens.Changed(r) })
		})
	})
}

// unread reports whether the user has yet to see a visible message, its edit or its recall.
func (f *finder) unread(r *history.Record) bool {
	return r.Unseen() && (r.State == chat.StateRecalled || f.contentVisible(r))
}

// Skip marks a conversation's unread messages up to the given one as read. It leaves out urgent
// messages and those that burn after reading.
func (f *finder) Skip(ctx context.Context, c identity.Conversation, upTo chat.MessageID) error {
	conv, err := f.convOf(ctx, c)
	if err != nil {
		return err
	}
	row, err := f.Cfg.Store.Row(f.User, upTo)
	if err != nil {
		return history.NotFound(err)
	} else if row.Conv != conv {
		return chat.ErrNotFound
	}
	end := search.Place{Order: row.Order, ID: upTo}
	ids, err := f.idsOf(ctx, conv, func(e *search.Entry) bool { return e.Unread && !e.Alert && e.Compare(end) <= 0 })
	if err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx) // clients are notified only at the end
	err = f.eachRow(ctx, ids, func(rows []*history.Record) error {
		rows = slices.DeleteFunc(rows, func(r *history.Record) bool { return r.Burn > 0 || !f.unread(r) })
		return f.change(ctx, rows, func(t *history.Tx, r *history.Record) {
			f.lifetimes.MarkRead(t, r)
			f.receipts.ConfirmSeen(t, r)
			f.messages.repairs.NoteServed(t, r) // no client confirms it after this
		})
	})
	return f.finish(ctx, chat.Update{Kind: chat.UpdateRead, Room: c, UpTo: upTo}, err)
}

// finish ends a bulk change of a conversation. It clears the conversation's unread mark and
// sends clients the one update u. After an error it only tells them to reload.
func (f *finder) finish(ctx context.Context, u chat.Update, failed error) error {
	return f.step(ctx, func() error {
		if failed != nil {
			u = chat.Update{Kind: chat.UpdateMarks, Room: u.Room}
		} else {
			failed = f.marks.SetUnread(u.Room, false)
		}
		f.screens.Tell(u)
		return failed
	})
}

// Empty erases a conversation's messages on this device. It keeps those that are still being
// delivered, and returns both counts.
func (f *finder) Empty(ctx context.Context, c identity.Conversation) (removed, kept int, err error) {
	conv, err := f.convOf(ctx, c)
	if err != nil {
		return 0, 0, err
	}
	ids, err := f.idsOf(ctx, conv, every)
	if err != nil {
		return 0, 0, err
	}
	slices.Reverse(ids) // removing from the end of the index is cheap
	ctx = context.WithoutCancel(ctx)
	err = f.eachRow(ctx, ids, func(rows []*history.Record) error {
		all := len(rows)
		rows = slices.DeleteFunc(rows, f.messages.underway)
		kept += all - len(rows)
		return f.change(ctx, rows, func(t *history.Tx, r *history.Record) {
			f.marks.EraseEdits(t, r.To(), r.Name())
			f.messages.repairs.NoteDeleted(t, r)
			f.lifetimes.Discard(t, r)
			t.Then(func() { removed++ })
		})
	})
	return removed, kept, f.finish(ctx, chat.Update{Kind: chat.UpdateMarks, Room: c, Emptied: true}, err)
}

// change applies the function to each stored message, in few transactions. Each transaction
// fits in one store commit, so that the messages and the unread count stay consistent after a
// power cut.
func (f *finder) change(ctx context.Context, rows []*history.Record, do func(*history.Tx, *history.Record)) error {
	h := f.hist
	for len(rows) > 0 {
		t := h.Begin()
		for len(rows) > 0 && halfEmpty(t) {
			do(t, rows[0])
			rows, t.Ops = rows[1:], lastPuts(t.Ops)
		}
		if err := h.Commit(context.WithoutCancel(ctx), t); err != nil {
			return err
		}
	}
	return nil
}

// halfEmpty reports whether t uses at most half of one store commit.
func halfEmpty(t *history.Tx) bool {
	for first := range history.Commits(slices.Concat(t.Ops, t.Ops)) {
		return len(first) == 2*len(t.Ops)
	}
	return true
}

// lastPuts removes each PutKV whose key a later one overwrites.
func lastPuts(ops []chat.Op) []chat.Op {
	last := map[string]int{}
	for i, op := range ops {
		if put, is := op.(chat.PutKV); is {
			last[put.Key] = i
		}
	}
	out := ops[:0]
	for i, op := range ops {
		if put, is := op.(chat.PutKV); !is || last[put.Key] == i {
			out = append(out, op)
		}
	}
	return out
}
