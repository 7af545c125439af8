package delivery

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/receipts"
	"outrider/node/chat/rooms"
)

// A node's data directory can be restored from a copy: by outrider restore, with cp, or from a
// disk image. The device has then forgotten everything sent and received since the copy, but
// its conversation partners have not. The device starts over with new keys (envelope.StartOver)
// whose numbers tell its authors to recheck their messages (repairrecheck.go). Authors of earlier
// releases need a request instead (rekeyrequests.go). The progress is stored in board.Back.
//
// A machine that was thought lost may reappear. If two machines run the same device, the one
// restored last continues. The other machine learns of the restore from the prekeys too, and
// retires. A retired machine keeps its messages readable, but sends and decrypts nothing more.
// It asks the authors to send the new machine the messages that the retired one decrypted since
// the restore.

// Open checks whether the data directory was restored since the user was last unlocked, and
// starts over if so.
func (c *copies) Open() error {
	c.recs.Read(epochs.RecBack, &c.board.Back)
	if at := c.Cfg.Restored; !at.IsZero() && at.UnixMilli() != c.board.Back.Folder {
		return c.startOver(at, at.UnixMilli())
	}
	// A keyring that was rolled back has lost messages that it had acknowledged, and their keys
	// are gone. That needs the same recovery as a restore.
	if c.epochs.Ring.RolledBack() {
		return c.AfterRollback()
	}
	return nil
}

// AfterRollback starts over because the vault may have lost its latest commits.
func (c *copies) AfterRollback() error { return c.startOver(chat.CredentialTime(c.Cfg.Clock), 0) }

// startOver resets the keyring after a restore at the given time, so that no message key is
// used twice. The folder argument is Config.Restored in Unix milliseconds, or 0 if the restore
// was detected in another way.
func (c *copies) startOver(at time.Time, folder int64) error {
	seen, err := c.lastStart()
	if err != nil {
		return fmt.Errorf("chat: start over: %w", err)
	}
	if d, ok := c.Cfg.Roster.Device(c.Device); ok {
		seen = max(seen, newestNumber(d))
	}
	if err := c.epochs.Ring.StartOver(at, seen); err != nil {
		return fmt.Errorf("chat: start over: %w", err)
	}
	if err := c.saveStart(); err != nil {
		return fmt.Errorf("chat: start over: %w", err)
	}
	c.Cfg.Log.Warn("chat: this device was restored from a backup or has lost data; requesting missing data from the others")
	// Unshown causes the new prekeys to be published. The next line schedules the resend
	// requests to all partners.
	c.epochs.Unshown = true
	c.progress.lookAgain()
	err = c.board.Save(func(b *epochs.BackRecord) {
		*b = epochs.BackRecord{Folder: cmp.Or(folder, b.Folder), At: prekey.RestoredAt(c.epochs.Ring.NextPrekey()), Redo: true, Began: c.NowMS(), Elapsed: c.Elapsed()}
	})
	if err != nil {
		return err
	}
	return c.lostRows.markAnnounced()
}

// startID names the vault's entry for the prekey number of the latest start-over. It is kept in the
// vault's files, because the store may be lost again before the clock has moved on. Others would
// not notice a start-over with the same number, and a lower one would retire this device.
var startID = identity.Hash(identity.LabelKeystoreVault, []byte("start"))

// lastStart returns the number that saveStart has saved, or 0.
func (c *copies) lastStart() (number uint32, err error) {
	value, err := c.hist.Vault.Get([16]byte(startID[:16]))
	if errors.Is(err, secret.ErrNone) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	_, err = binary.Decode(value, binary.BigEndian, &number)
	return number, err
}

func (c *copies) saveStart() error {
	value := binary.BigEndian.AppendUint32(nil, c.epochs.Ring.NextPrekey())
	if err := c.hist.Vault.Put([16]byte(startID[:16]), value); err != nil {
		return err
	}
	c.hist.Writer.Checkpoint()
	return c.hist.Vault.Commit()
}

// handleRollback starts over when there is evidence that this device has forgotten messages
// that it encrypted.
//
// If ownMessage is set, the evidence is an unknown message from this device itself. Such a
// message counts only if the device was never restored, because after a restore it comes from
// the old machine. Otherwise the evidence is another device's claim. A claim costs nothing to
// make, so it is believed at most once a day.
func (c *copies) handleRollback(ctx context.Context, ownMessage bool) {
	if c.board.Back.Retired > 0 || ownMessage && c.board.Back.At > 0 || !ownMessage && !c.epochs.RekeyDue("startover") {
		return
	}
	if err := c.startOver(chat.CredentialTime(c.Cfg.Clock), 0); err != nil {
		c.Cfg.Log.Warn("chat: this device seems restored from a backup, but cannot start over yet", "err", err)
		return
	}
	c.Look(ctx)
}

// newestNumber is the highest number of a device's prekeys.
func newestNumber(d chat.Device) (n uint32) {
	for _, p := range d.Prekeys {
		n = max(n, p.Number)
	}
	return n
}

// isLaterRestore reports whether the first restore number belongs to a later restore than the
// second. A restore number identifies one restore, and is derived from the device's prekey
// numbers. A difference of one does not count, because a year of ordinary prekeys also raises
// the number by one.
func isLaterRestore(at, before uint32) bool { return at > before+1 }

// Look does the pending recovery work for restores of this device and of other devices. Call it
// whenever the set of devices may have changed. Failed work is retried within a minute.
func (c *copies) Look(ctx context.Context) {
	if err := c.run(ctx); err != nil && !c.hist.Closed() {
		c.progress.lookAgain()
		if !history.Quiet(err) {
			c.Cfg.Log.Warn("chat: recovery of a restored device is delayed", "err", err)
		}
	}
}

func (c *copies) run(ctx context.Context) error {
	if d, ok := c.Cfg.Roster.Device(c.Device); ok {
		started, err := c.lastStart()
		if err != nil {
			return err
		}
		n := newestNumber(d)
		switch at := prekey.RestoredAt(n); {
		case n < c.epochs.Ring.NextPrekey():
		case isLaterRestore(at, prekey.RestoredAt(max(started, c.epochs.Ring.NextPrekey()))):
			if err := c.retire(ctx, at); err != nil {
				return err
			}
		case c.board.Back.Retired == 0:
			// The roster has prekeys that this device created and has since forgotten.
			if err := c.startOver(chat.CredentialTime(c.Cfg.Clock), 0); err != nil {
				return err
			}
		}
	}
	if c.board.Back.Retired > 0 {
		return nil
	}
	if c.lostRows.unannounced() && !c.arch.Archives() {
		if err := c.startOver(chat.CredentialTime(c.Cfg.Clock), 0); err != nil {
			return err
		}
	}
	if err := errors.Join(c.resealUndelivered(ctx), c.tellAllReused(ctx), c.lostRows.askAll(ctx)); err != nil {
		return err
	}
	if c.board.Back.At > 0 {
		if err := errors.Join(c.noteOldMachineRetired(), c.requestAllMissing(ctx)); err != nil {
			return err
		}
	}
	return c.contactRestored(ctx)
}

// noteOldMachineRetired records that the machine from which this node was restored has
// reappeared and retired. That machine announces it with a prekey numbered 0.
func (c *copies) noteOldMachineRetired() error {
	d, _ := c.Cfg.Roster.Device(c.Device)
	for _, p := range d.Prekeys {
		if at := p.NotBefore.UnixMilli(); p.Number == 0 && !p.NotBefore.Before(prekey.RestoreTime(c.board.Back.At)) && at > c.board.Back.Old {
			c.Cfg.Log.Warn("chat: the machine that this node was restored from has reappeared; it no longer sends messages", "seen", p.NotBefore)
			return c.board.Save(func(b *epochs.BackRecord) { b.Old = at })
		}
	}
	return nil
}

// resealUndelivered re-encrypts the undelivered messages from epochs (periods of one sender
// key) before the restore. This device cannot tell which of them have arrived, and which were
// encrypted with keys that were already used.
func (c *copies) resealUndelivered(ctx context.Context) error {
	if !c.board.Back.Redo {
		return nil
	}
	for id := range c.undelivered.Ids {
		r, err := c.hist.Get(id)
		if err != nil || !r.Out || r.Synced || r.Gone || r.Sealed == nil || r.Settled() || c.Elapsed() >= r.Ends || !c.epochs.Ring.Spent(r.Sealed.Epoch) {
			continue // unreadable rows are reported elsewhere
		}
		if err := c.outbox.reseal(ctx, r); err != nil {
			return err
		}
	}
	return c.board.Save(func(b *epochs.BackRecord) { b.Redo = false })
}

// reusedPause is the minimum interval between reports of reused indexes in one epoch.
const reusedPause = time.Minute

// tellReused tells the authors in epoch e which of their messages reused a chain index. It
// includes the ranges received in e, from which an author sees that its device was rolled back.
func (c *copies) tellReused(ctx context.Context, e envelope.EpochID) error {
	now := c.Cfg.Clock.Elapsed()
	missing := c.receipts.Noted(epochs.RecReused, e)
	if last, ok := c.lastReuseReport[e]; len(missing) == 0 || ok && now-last < reusedPause {
		return nil
	}
	in := c.epochs.OfEpoch(e)
	if in.IsZero() || c.epochs.IsArchive(e) {
		return c.recs.PutRecord(epochs.RecReused+e.String(), nil)
	}
	c.lastReuseReport[e] = now
	n := content.NeedRekey{Reason: content.RekeyCloned, Missing: missing, Have: epochs.Trim(c.epochs.Ring.Received(e))}
	if err := c.epochs.SendRekey(ctx, n, in); err != nil {
		return err
	}
	return c.recs.PutRecord(epochs.RecReused+e.String(), nil)
}

// tellAllReused sends the reports of reused indexes that were postponed.
func (c *copies) tellAllReused(ctx context.Context) error {
	for name := range c.recs.Records(epochs.RecReused) {
		var id envelope.EpochID
		if id.UnmarshalText([]byte(name[len(epochs.RecReused):])) != nil {
			return history.ErrShape
		}
		if err := c.tellReused(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// retire takes this machine out of service, because another machine was restored from its
// backup. The argument is the number of that restore.
func (c *copies) retire(ctx context.Context, at uint32) error {
	if c.board.Back.Retired >= at {
		return nil
	}
	since := prekey.RestoreTime(at)
	c.Cfg.Log.Warn("chat: this node was replaced by one restored from its backup; it no longer sends or decrypts messages", "restored", since)
	for _, v := range c.hist.Convs {
		if err := c.handOver(ctx, v.To(), since); err != nil {
			return err
		}
	}
	var last prekey.Publication
	raw, err := c.epochs.Ring.Farewell()
	if err == nil {
		last, err = c.epochs.Ring.Publication(raw)
	}
	if err == nil {
		c.publishLast(ctx, last, at)
	}
	return err
}

// publishLast stops this machine at once. It stores that only after the last prekey is published,
// so that retire is repeated after a failure or a crash.
func (c *copies) publishLast(ctx context.Context, last prekey.Publication, at uint32) {
	before := c.board.Back.Retired
	c.board.Back.Retired = at
	failed := func(err error) {
		c.board.Back.Retired = before
		c.progress.lookAgain()
		c.Cfg.Log.Debug("chat: the last prekey is not published yet", "err", err)
	}
	c.hist.Writer.Unlocked(func() error { return c.Cfg.Roster.PublishPrekeys(ctx, c.Device, []prekey.Publication{last}) }, failed)
	c.hist.Writer.Then(func() {
		if c.hist.Closed() || c.board.Back.Retired != at {
			return
		}
		if err := c.board.Save(func(b *epochs.BackRecord) { b.Retired = at }); err != nil {
			failed(err)
			return
		}
		c.screens.Tell(chat.Update{Kind: chat.UpdateContact})
	})
}

// handOver asks the authors in a conversation to resend messages for the restored machine. It
// asks for the messages that this machine decrypted after the time of the restore, because
// their authors believe them delivered. It also asks for the messages of epochs started after
// that time, because the restored machine does not know those epochs.
func (c *copies) handOver(ctx context.Context, with identity.Conversation, since time.Time) error {
	n := content.NeedRekey{Reason: content.RekeyCloned}
	var newest envelope.EpochID
	for _, e := range c.epochs.Ring.Epochs(c.epochs.SealedAs(with)) {
		if info, _ := c.epochs.Ring.Info(e); int64(info.Sent) >= since.UnixMilli() && len(n.Epochs) < content.MaxRekeys {
			n.Epochs = append(n.Epochs, e)
		}
		if !c.epochs.Ring.Spent(e) {
			newest = e // the last match is the newest
		}
	}
	for before, more := uint64(math.MaxUint64), true; more; {
		rows, err := c.visibility.Page(c.hist.ConvOf(with), before, chat.MaxPage)
		if err != nil {
			return err
		}
		more = len(rows) == chat.MaxPage
		for _, r := range rows {
			before = r.Order
			if !r.Out && !r.Gone && r.Sealed != nil && r.GotMS >= since.UnixMilli() {
				n.Missing = epochs.AddPlace(n.Missing, *r.Sealed)
			}
		}
	}
	if len(n.Missing)+len(n.Epochs) == 0 || newest.IsZero() {
		return nil
	}
	n.Missing = epochs.Trim(n.Missing)
	body, err := n.Encode()
	if err == nil {
		_, err = c.epochs.SendControl(ctx, newest, content.TypeNeedRekey, body, bundle.Priority, epochs.ReceiptLife)
	}
	return err
}

// copies handles recovery after a restore from a backup, of this device or of a partner's.
type copies struct {
	history.Owner
	hist        *history.History
	recs        *history.Records
	people      *epochs.People
	board       *epochs.Board
	arch        *epochs.Archive
	epochs      *epochs.Epochs
	rooms       *rooms.Rooms
	receipts    *receipts.Receipts
	visibility  *visibility
	screens     *screens
	undelivered *undelivered
	outbox      *outbox
	progress    *progress
	lostRows    *lostRows

	lastReuseReport map[envelope.EpochID]time.Duration // per epoch, Clock.Elapsed at the last report of reused indexes
}
