package delivery

import (
	"context"
	"errors"
	"fmt"
	"time"

	"outrider/mesh/envelope"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/items"
	"outrider/node/chat/talk"
)

// Lifetimes ends messages: when their time is over, and what is left of them.
type Lifetimes struct {
	history.Owner
	*visibility
	hist        *history.History
	stamps      *history.Stamps
	epochs      *epochs.Epochs
	remarks     *talk.Remarks
	items       *items.Shelf
	screens     *screens
	undelivered *undelivered
	files       *Files
	forgot      int64 // the day, from 1, on which ForgetEnded was done
}

// visibility tells what is left of a row at this moment. It only reads.
type visibility struct {
	history.Owner
	hist  *history.History
	marks *talk.Marks
	rules *Rules
}

// An ending is what becomes of a row whose time is over. The sweep does it
// once a minute and shreds the keys; whoever reads before sees no more than
// after it.
type ending uint8

const (
	EndsLater       ending = iota
	endsBurned             // its content, as it was read long enough ago; a note stays
	endsUndelivered        // its content; a note stays, so that its sender learns of it
	endsUnread             // its content; a note stays at both ends: it was delivered, and nobody read it
	endsItem               // its content; a note stays, which older versions do not replace
	endsWhole              // all of it
)

func (vi *visibility) Ending(r *history.Record) ending {
	now := vi.Elapsed()
	switch {
	case r.Out && r.Gone && r.State == chat.StateExpired && r.AllRead():
		return endsWhole // a note that was wrong: it was read, and the word came late
	case now < r.Over(), r.Saved():
		return EndsLater
	case r.Remark() && r.Item != nil && !r.Gone:
		return endsItem
	case r.Remark():
		return endsWhole
	case r.BurnEnds > 0 && now >= r.BurnEnds && now < r.Ends:
		return endsBurned
	case r.Out && !r.Synced && !r.Gone && !r.AllGot() && !r.Unreceipted():
		return endsUndelivered
	case r.Unread() && vi.rules.Withheld(r) == "" && !vi.rules.readUntold(r):
		return endsUnread
	}
	return endsWhole
}

// Lapsed tells whether the time of a message was over before it was read. What
// is left of it may be a note.
func (vi *visibility) Lapsed(r *history.Record) bool {
	if r.Gone {
		return r.State == chat.StateExpired && (!r.Out || r.AllGot() && !r.AllRead())
	}
	return vi.Ending(r) == endsUnread
}

// Over tells whether not even a note is left of a message.
func (vi *visibility) Over(r *history.Record) bool { return vi.Ending(r) == endsWhole }

// Shown is get for a user's eyes: a row that is over or hidden is not there.
func (vi *visibility) Shown(id chat.MessageID) (*history.Record, error) {
	r, err := vi.hist.Get(id)
	if err == nil && (vi.Over(r) || r.Remark() && r.File == nil || !r.Out && vi.marks.Hides(r.To())) {
		return nil, chat.ErrNotFound
	}
	return r, err
}

// StateOf is the state of a message now.
func (vi *visibility) StateOf(r *history.Record) chat.State {
	switch {
	case r.State == chat.StateRecalled:
		return chat.StateRecalled
	case !r.Out && vi.Lapsed(r):
		return chat.StateExpired
	case !r.Out && r.Read:
		return chat.StateRead
	case !r.Out:
		return chat.StateDelivered
	}
	switch {
	case r.AllRead():
		return chat.StateRead
	case r.AllGot():
		return chat.StateDelivered
	case r.State == chat.StateExpired || vi.Elapsed() >= r.Ends:
		return chat.StateExpired
	}
	return r.State
}

// Page reads rows that can be read, newest first.
func (vi *visibility) Page(conv chat.ConversationID, before uint64, n int) (out []*history.Record, err error) {
	for len(out) < n {
		rows, err := vi.Cfg.Store.Rows(vi.User, conv, before, n-len(out))
		if err != nil || len(rows) == 0 {
			return out, err
		}
		for _, row := range rows {
			before = row.Order
			r, err := vi.hist.Read(row)
			switch {
			case err == nil && vi.Ending(r) == endsWhole:
			case err == nil:
				out = append(out, r)
			case !errors.Is(err, chat.ErrNotFound) && !errors.Is(err, history.ErrUnreadable):
				return nil, err
			}
		}
	}
	return out, nil
}

// MarkRead notes that a message was shown and starts its burn time. The caller sends the receipts.
func (lt *Lifetimes) MarkRead(t *history.Tx, r *history.Record) {
	lt.hist.CountRead(t, r)
	r.Read = true
	if r.Burn > 0 {
		if ends := lt.Elapsed() + r.Burn; ends < r.Ends {
			t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: lt.hist.ExpiryKey(r)})
			r.BurnEnds = ends
			t.Add(lt.hist.ExpiryOp(r))
		}
	}
	lt.hist.Change(t, r)
}

// expire ends the time of a row. A message that was not delivered, or not read,
// leaves a note without content, so that people learn of it.
func (lt *Lifetimes) expire(t *history.Tx, r *history.Record) {
	if r.Saved() && lt.Elapsed() >= r.Ends {
		lt.rest(t, r)
	}
	switch lt.Ending(r) {
	case endsBurned:
		lt.empty(t, r, r.State)
		t.Then(func() { lt.screens.Changed(r) })
	case endsUndelivered:
		t.Add(lt.undelivered.outboxDrops(r)...) // it stays among the outgoing, for the list of failures
		lt.noteExpired(t, r)
		t.Then(func() { lt.undelivered.track(r.Msg, false) })
	case endsUnread:
		if r.Out {
			lt.undelivered.finish(t, r)
		}
		lt.noteExpired(t, r)
	case endsItem:
		lt.endItem(t, r)
	case endsWhole:
		lt.noteEnded(t, r)
		lt.erase(t, r)
	}
}

// noteExpired shreds the content of a row whose time is over and leaves a note
// for a while.
func (lt *Lifetimes) noteExpired(t *history.Tx, r *history.Record) {
	t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: lt.hist.ExpiryKey(r)})
	r.BurnEnds = 0
	lt.empty(t, r, chat.StateExpired)
	ends := lt.Elapsed() + int64(history.ExpiredNote/time.Second)
	r.Note, r.Ends = r.Note+ends-r.Ends, ends
	lt.hist.Change(t, r)
	t.Add(lt.hist.ExpiryOp(r))
	t.Then(func() { lt.screens.Changed(r) })
}

// erase adds the end of a row to a tx and shreds its key with the next commit
// of the vault, which the caller asks for by commit.
func (lt *Lifetimes) erase(t *history.Tx, r *history.Record) {
	t.Add(chat.DeleteRow{User: lt.User, Msg: r.Msg}, chat.DeleteKV{Bucket: history.BucketChat, Key: lt.hist.ExpiryKey(r)})
	t.Add(lt.hist.NameDrops(r)...)
	if r.Out {
		t.Add(lt.undelivered.openDrops(r)...)
	}
	lt.files.dropFile(t, r)
	if !r.Out && !r.Read {
		lt.hist.CountRead(t, r)
	}
	delete(t.Rows, r.Msg)
	t.Then(func() {
		lt.undelivered.forget(r.Msg)
		lt.forgetKeys(r)
		lt.hist.Watch.Erased(r)
	})
	lt.hist.Shred(t, r.Msg)
}

// empty shreds the content of a row and leaves a note that it was there: a
// late copy of the message is then still known. The note is durable before
// the key is gone; a crash between the two is mended at the next unlocking.
func (lt *Lifetimes) empty(t *history.Tx, r *history.Record, state chat.State) {
	if !r.Out && !r.Read {
		lt.hist.CountRead(t, r)
		r.Read = true
	}
	lt.files.dropFile(t, r)
	r.Text, r.Loc, r.Call, r.File, r.State, r.Gone, r.Fail = "", nil, nil, nil, state, true, ""
	r.Talk, r.Item, r.Trail, r.Unit = r.Talk.Left(), r.Item.Left(), nil, nil
	if r.BurnEnds > 0 { // the note stays until the message's own end
		t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: lt.hist.ExpiryKey(r)})
		r.BurnEnds = 0
		t.Add(lt.hist.ExpiryOp(r))
	}
	lt.hist.Shred(t, r.Msg)
	lt.hist.Change(t, r)
	t.Then(func() { lt.forgetKeys(r) })
}

// forgetKeys drops what memory still has to open a message with: the keyring keeps the
// keys of the newest ones for a while.
func (lt *Lifetimes) forgetKeys(r *history.Record) {
	for _, b := range r.Sealings() {
		lt.epochs.Ring.Forget(&envelope.Opened{Epoch: b.Epoch, Slot: b.Slot, Index: b.Index})
	}
}

const maxSweep = 200

// Sweep removes rows whose time is over, and at unlocking also rows whose key
// never became durable. It takes at most maxSweep at a time.
func (lt *Lifetimes) Sweep(ctx context.Context, all bool) error {
	if err := lt.stamps.CountNaps(ctx); lt.hist.Closed() {
		return chat.ErrLocked
	} else if err != nil && !history.Quiet(err) {
		lt.Cfg.Log.Warn("chat: messages from before the node was off stay longer", "err", err)
	}
	var kept map[chat.MessageID]bool
	if all {
		var err error
		if kept, err = lt.keepAll(ctx); err != nil {
			return err
		}
	}
	now := lt.Elapsed()
	t, n := lt.hist.Begin(), 0
	for p, err := range lt.Cfg.Store.List(history.BucketChat, lt.hist.Key(history.KindExpiry)) {
		if err != nil {
			return fmt.Errorf("chat: sweep: %w", err)
		}
		minute, id, ok := history.ParseExpiry(p.Key[len(lt.User)+1:])
		if !ok {
			return fmt.Errorf("chat: sweep: %w", history.ErrShape)
		}
		due := int64(minute)*60 <= now
		if !due && !all {
			break // the rest is later
		}
		if !due && kept[id] {
			continue
		}
		if err := lt.sweepOne(t, p.Key, id, due); err != nil {
			return err
		}
		if n++; n%maxSweep == 0 {
			if err := lt.hist.Commit(ctx, t); err != nil {
				return err
			}
			t = lt.hist.Begin()
			if !all {
				break
			}
		}
	}
	return lt.hist.Commit(ctx, t)
}

// sweepOne looks at one row of the expiry index.
func (lt *Lifetimes) sweepOne(t *history.Tx, key string, id chat.MessageID, due bool) error {
	r, err := lt.hist.Get(id)
	switch {
	case errors.Is(err, history.ErrLaterRow) && !due:
		return nil
	case errors.Is(err, chat.ErrNotFound), errors.Is(err, history.ErrUnreadable):
		t.Add(chat.DeleteRow{User: lt.User, Msg: id}, chat.DeleteKV{Bucket: history.BucketChat, Key: key})
		lt.hist.Shred(t, id)
		return nil
	case err != nil:
		return err
	case !due:
		return lt.keep(t, r)
	}
	lt.expire(t, r)
	return nil
}

// keep does what a login does with a row that stays.
func (lt *Lifetimes) keep(t *history.Tx, r *history.Record) error {
	lt.hist.Watch.Stored(r)
	lt.remarks.Mend(t, r)
	if r.Gone { // a crash may have come before the key was shredded
		return lt.hist.ShredLeft(t, r.Msg)
	}
	return nil
}

// keepAll takes the messages that stay by conversation, which is much faster than one by one.
func (lt *Lifetimes) keepAll(ctx context.Context) (map[chat.MessageID]bool, error) {
	kept, t, now := map[chat.MessageID]bool{}, lt.hist.Begin(), lt.Elapsed()
	for r, err := range lt.hist.All() {
		if err != nil {
			return nil, fmt.Errorf("chat: sweep: %w", err)
		}
		if r.Over() <= now {
			continue
		}
		if err := lt.keep(t, r); err != nil {
			return nil, err
		}
		if kept[r.Msg] = true; len(kept)%maxSweep == 0 {
			if err := lt.hist.Commit(ctx, t); err != nil {
				return nil, err
			}
			t = lt.hist.Begin()
		}
	}
	return kept, lt.hist.Commit(ctx, t)
}
