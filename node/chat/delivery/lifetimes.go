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

// Lifetimes expires, burns and erases one user's messages.
type Lifetimes struct {
	history.Owner
	*visibility
	hist          *history.History
	stamps        *history.Stamps
	epochs        *epochs.Epochs
	remarks       *talk.Remarks
	items         *items.Shelf
	screens       *screens
	undelivered   *undelivered
	files         *Files
	lastForgetDay int64 // the day on which ForgetEnded last ran, counted from 1
}

// MarkRead records that a message was shown, and starts its burn-after-reading timer. The
// caller sends the receipts.
func (lt *Lifetimes) MarkRead(t *history.Tx, r *history.Record) {
	if r.Revised != nil {
		r.Revised.Unread = false
	}
	lt.markOriginalRead(t, r)
}

// MarkDisplayed is MarkRead for a message whose author gets a read receipt, if policy allows one.
// The answer to a repair query may then repeat that receipt.
func (lt *Lifetimes) MarkDisplayed(t *history.Tx, r *history.Record) {
	allowed := r.Burn > 0 || lt.Cfg.Policies.Policy(lt.User).NoReadReceipts == ""
	if allowed && !r.Gone {
		r.ReadTold = true
	}
	lt.MarkRead(t, r)
}

// markOriginalRead is like MarkRead, but leaves an edit unseen. A running burn timer is never
// extended.
func (lt *Lifetimes) markOriginalRead(t *history.Tx, r *history.Record) {
	if !r.Read {
		lt.hist.CountRead(t, r)
	}
	r.Read = true
	if r.Burn > 0 && r.BurnEnds == 0 && !r.Gone {
		if ends := lt.Elapsed() + r.Burn; ends < r.Ends {
			t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: lt.hist.ExpiryKey(r)})
			r.BurnEnds = ends
			t.Add(lt.hist.ExpiryOp(r))
		}
	}
	lt.hist.Change(t, r)
}

// expire handles a row (a stored message) whose lifetime is over. An undelivered or unread
// message leaves a placeholder without content, so that the user learns of it.
func (lt *Lifetimes) expire(t *history.Tx, r *history.Record) {
	if r.Saved() && lt.Elapsed() >= r.Ends {
		lt.stopSendingSaved(t, r)
	}
	switch lt.Ending(r) {
	case endsBurned:
		lt.eraseContent(t, r, r.State)
		t.Then(func() { lt.screens.Changed(r) })
	case endsUndelivered:
		// Only the unsent bundles are deleted. The message stays in the index of undelivered
		// messages, so that it appears in the list of failures.
		t.Add(lt.undelivered.outboxDrops(r)...)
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

// noteFileUndelivered records which devices have a sent file, before the row loses it.
func noteFileUndelivered(r *history.Record) {
	for i, d := range r.Devices {
		r.Devices[i].File = r.CompleteOn(d)
	}
	r.FileExpired = true
	if r.File.Held {
		r.Aside = chat.StateExpired // nobody has requested it, so it is no failure
	}
}

// noteExpired erases the content of an expired row. It keeps the row as a placeholder for the
// duration history.ExpiredNote.
func (lt *Lifetimes) noteExpired(t *history.Tx, r *history.Record) {
	t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: lt.hist.ExpiryKey(r)})
	r.BurnEnds = 0
	if r.File != nil && r.WrittenHere() && !r.AllGot() {
		noteFileUndelivered(r)
	}
	lt.eraseContent(t, r, chat.StateExpired)
	ends := lt.Elapsed() + int64(history.ExpiredNote/time.Second)
	r.Note, r.Ends = r.Note+ends-r.Ends, ends
	lt.hist.Change(t, r)
	t.Add(lt.hist.ExpiryOp(r))
	t.Then(func() { lt.screens.Changed(r) })
}

// erase adds the deletion of a row to t. The row's key is destroyed when the caller commits t
// with History.Commit, which also commits the vault (the user's key store).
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

// replacePosition is erase for a live position that next replaces.
func (lt *Lifetimes) replacePosition(t *history.Tx, old, next *history.Record) {
	lt.erase(t, old)
	if next.Transient() {
		t.Supersede(old.Msg)
	}
}

// eraseContent destroys the content of a row and keeps the row as a placeholder, so that a late
// copy of the message is still recognised. The placeholder is durable before the key is
// destroyed. A crash between the two is repaired at the next unlock.
func (lt *Lifetimes) eraseContent(t *history.Tx, r *history.Record, state chat.State) {
	if !r.Out && !r.Read {
		lt.hist.CountRead(t, r)
		r.Read = true
	}
	if r.Revised != nil {
		r.Revised.Unread = false
	}
	lt.files.dropFile(t, r)
	r.Text = ""
	r.Loc = nil
	r.Call = nil
	r.File = nil
	r.State = state
	r.Gone = true
	r.Fail = ""
	r.Talk = r.Talk.Left()
	r.Item = r.Item.Left()
	r.Trail = nil
	r.Unit = nil
	if r.BurnEnds > 0 { // the placeholder stays until the message's own expiry
		t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: lt.hist.ExpiryKey(r)})
		r.BurnEnds = 0
		t.Add(lt.hist.ExpiryOp(r))
	}
	lt.hist.Shred(t, r.Msg)
	lt.hist.Change(t, r)
	t.Then(func() { lt.forgetKeys(r) })
}

// forgetKeys drops a message's keys from the keyring, which caches the keys of recent messages
// in memory.
func (lt *Lifetimes) forgetKeys(r *history.Record) {
	for _, b := range r.Sealings() {
		lt.epochs.Ring.Forget(&envelope.Opened{Epoch: b.Epoch, Slot: b.Slot, Index: b.Index})
	}
}

// maxSweep is the number of rows that a sweep handles in one transaction.
const maxSweep = 200

// Sweep removes up to maxSweep expired rows. With checkAll, it runs a whole LoginScan instead.
func (lt *Lifetimes) Sweep(ctx context.Context, checkAll bool) error {
	if checkAll {
		return lt.scanAll(ctx)
	}
	if err := lt.countNaps(ctx); err != nil {
		return err
	}
	t, n := lt.hist.Begin(), 0
	for p, err := range lt.Cfg.Store.List(history.BucketChat, lt.hist.Key(history.KindExpiry)) {
		if err != nil {
			return fmt.Errorf("chat: sweep: %w", err)
		}
		id, due, err := lt.parseExpiry(p.Key)
		if err != nil {
			return err
		}
		if !due || n == maxSweep {
			break
		}
		if err := lt.sweepOne(t, p.Key, id, due); err != nil {
			return err
		}
		n++
	}
	return lt.hist.Commit(ctx, t)
}

// countNaps ages the rows by the node's downtimes. It fails only if that has locked the user.
func (lt *Lifetimes) countNaps(ctx context.Context) error {
	err := lt.stamps.CountNaps(ctx)
	if lt.hist.Closed() {
		return chat.ErrLocked
	}
	if err != nil && !history.Quiet(err) {
		lt.Cfg.Log.Warn("chat: messages from before the node was off stay longer", "err", err)
	}
	return nil
}

// parseExpiry returns the row that a key of the expiry index names, and whether its time has come.
func (lt *Lifetimes) parseExpiry(key string) (id chat.MessageID, due bool, err error) {
	minute, id, ok := history.ParseExpiry(key[len(lt.User)+1:])
	if !ok {
		return id, false, fmt.Errorf("chat: sweep: %w", history.ErrShape)
	}
	return id, int64(minute)*60 <= lt.Elapsed(), nil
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
		return lt.repairLiveRow(t, r)
	}
	lt.expire(t, r)
	return nil
}

// repairLiveRow runs at unlock for each unexpired row. It reports the row to the history's
// watcher and completes work that a crash interrupted.
func (lt *Lifetimes) repairLiveRow(t *history.Tx, r *history.Record) error {
	lt.hist.Watch.Stored(r)
	lt.remarks.Mend(t, r)
	lt.undelivered.unfetched.note(r)
	// The content is erased, but a crash may have come before the row's key was destroyed.
	if r.Gone {
		return lt.hist.ShredLeft(t, r.Msg)
	}
	return nil
}

// Discard adds the deletion of a message to t, with a tombstone so that it is not shown if it
// arrives again.
func (lt *Lifetimes) Discard(t *history.Tx, r *history.Record) {
	lt.erase(t, r)
	r.Read = true
	lt.noteEnded(t, r)
}
