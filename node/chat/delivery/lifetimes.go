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
		lt.hist.Erased(r)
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

// Discard adds to a tx that a message is gone, and is not shown if it comes again.
func (lt *Lifetimes) Discard(t *history.Tx, r *history.Record) {
	lt.erase(t, r)
	r.Read = true
	lt.noteEnded(t, r)
}
