package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/prekey"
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
// and asks all partners to resend the messages that it lacks. Partners that the device has
// forgotten learn of the restore from its prekeys (the published keys with which others encrypt
// to it), and make the first contact. The progress of this recovery is stored in board.Back.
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
func (c *copies) AfterRollback() error { return c.startOver(c.Cfg.Clock.Now(), 0) }

// startOver resets the keyring after a restore at the given time, so that no message key is
// used twice. The folder argument is Config.Restored in Unix milliseconds, or 0 if the restore
// was detected in another way.
func (c *copies) startOver(at time.Time, folder int64) error {
	seen := uint32(0)
	if d, ok := c.Cfg.Roster.Device(c.Device); ok {
		seen = newestNumber(d)
	}
	if err := c.epochs.Ring.StartOver(at, seen); err != nil {
		return fmt.Errorf("chat: start over: %w", err)
	}
	c.Cfg.Log.Warn("chat: this device was restored from a backup; requesting missing data from the others")
	// Unshown causes the new prekeys to be published. The next line schedules the resend
	// requests to all partners.
	c.epochs.Unshown = true
	c.progress.lookAgain()
	return c.board.Save(func(b *epochs.BackRecord) {
		*b = epochs.BackRecord{Folder: cmp.Or(folder, b.Folder), At: prekey.RestoredAt(c.epochs.Ring.NextPrekey()), Redo: true, Began: c.NowMS(), Elapsed: c.Elapsed()}
	})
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
	if err := c.startOver(c.Cfg.Clock.Now(), 0); err != nil {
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
		n := newestNumber(d)
		switch at := prekey.RestoredAt(n); {
		case n < c.epochs.Ring.NextPrekey():
		case isLaterRestore(at, prekey.RestoredAt(c.epochs.Ring.NextPrekey())):
			if err := c.retire(ctx, at); err != nil {
				return err
			}
		case c.board.Back.Retired == 0:
			// The roster has prekeys that this device created and has since forgotten.
			if err := c.startOver(c.Cfg.Clock.Now(), 0); err != nil {
				return err
			}
		}
	}
	if c.board.Back.Retired > 0 {
		return nil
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

// requestAllMissing sends a resend request to every conversation that may have messages for
// this restored device.
func (c *copies) requestAllMissing(ctx context.Context) error {
	for _, v := range append(c.people.Acquainted(), c.roomWithoutChat()...) {
		if c.hist.Closed() || ctx.Err() != nil {
			return nil
		}
		var asked uint32
		again := c.recs.Read(epochs.RecBackAsked+history.RecordName(v), &asked) && asked >= c.board.Back.At
		if again && !c.requestLost(v) || c.arch.Archives() || c.outbox.mayWriteIn(v) != nil || !c.epochs.Reachable(v) {
			continue
		}
		// A repeated request is sent in a new epoch, which uses the partners' new prekeys.
		if again {
			if err := c.epochs.Ring.Refresh(c.epochs.SealedAs(v)); err != nil {
				return err
			}
		}
		if err := c.requestMissing(ctx, v); err != nil {
			return err
		}
	}
	return nil
}

// roomWithoutChat returns the built-in room if it has no chat here, but may carry TAK positions
// and map objects, for which a restored device needs the current key. In a small network the room
// may also have come into use after the backup was made. Two users send positions directly.
func (c *copies) roomWithoutChat() []identity.Conversation {
	in := rooms.BuiltIn(c.Cfg)
	users := len(c.Cfg.Roster.Users())
	used := len(c.epochs.Ring.Epochs(c.epochs.SealedAs(in))) > 0
	if c.hist.Convs[c.hist.ConvOf(in)] == nil && (used || users > 2 && users <= epochs.MaxUsersToAskAll) {
		return []identity.Conversation{in}
	}
	return nil
}

// recAskedAmong, followed by a conversation's name, names the record that holds the
// conversation's restoreSum at the time of this device's last resend request.
const recAskedAmong = "back/among/"

// requestLost reports whether another member's device was restored while this device's resend
// request may have been in transit. That device may have lost the prekey that decrypts the
// request.
func (c *copies) requestLost(in identity.Conversation) bool {
	if c.Elapsed()-c.board.Back.Elapsed >= int64(epochs.ReceiptLife/time.Second) {
		return false
	}
	var then uint32
	c.recs.Read(recAskedAmong+history.RecordName(in), &then)
	return then != c.restoreSum(in)
}

// restoreSum returns a number that changes when a device of another member is restored.
func (c *copies) restoreSum(in identity.Conversation) (sum uint32) {
	for _, u := range c.people.Others(in) {
		for _, d := range c.Cfg.Roster.Devices(u) {
			sum += prekey.RestoredAt(newestNumber(d))
		}
	}
	return sum
}

// requestMissing tells the devices of a conversation, including this user's other devices,
// which of their messages this device holds, so that they resend the rest.
func (c *copies) requestMissing(ctx context.Context, in identity.Conversation) error {
	n := content.NeedRekey{Reason: content.RekeyCloned, Restored: c.board.Back.At}
	for _, e := range c.epochs.Ring.Epochs(c.epochs.SealedAs(in)) {
		n.Have = append(n.Have, c.epochs.Ring.Received(e)...)
	}
	n.Have = epochs.Trim(n.Have)
	// The sum is read first, because the roster may change while the request is encrypted.
	among := c.restoreSum(in)
	if err := c.epochs.SendRekey(ctx, n, in); err != nil {
		return err
	}
	if err := c.putRecord(recAskedAmong+history.RecordName(in), among); err != nil {
		return err
	}
	return c.putRecord(epochs.RecBackAsked+history.RecordName(in), c.board.Back.At)
}

func (c *copies) putRecord(name string, at uint32) error {
	b, err := identity.Marshal(at)
	if err != nil {
		return err
	}
	return c.recs.PutRecord(name, b)
}

// contactRestored contacts the restored devices of other users, because they may have forgotten
// their conversations with this user.
func (c *copies) contactRestored(ctx context.Context) error {
	for _, v := range c.hist.Convs {
		in := v.To()
		for _, u := range c.people.Others(in) {
			for _, d := range c.Cfg.Roster.Devices(u) {
				if c.hist.Closed() || u == c.User {
					continue
				}
				if err := c.contactIfRestored(ctx, in, d); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (c *copies) contactIfRestored(ctx context.Context, in identity.Conversation, d chat.Device) error {
	name := history.DeviceIn(d.ID, in)
	at := prekey.RestoredAt(newestNumber(d))
	if at == 0 {
		return nil
	}
	var seen, given uint32
	c.recs.Read(epochs.RecBackSeen+name, &seen)
	c.recs.Read(epochs.RecBackGiven+name, &given)
	if isLaterRestore(at, max(seen, given)) && !c.arch.Archives() && c.epochs.Reachable(in) && c.mustContact(in) {
		if err := c.epochs.Ring.Refresh(c.epochs.SealedAs(in)); err != nil {
			return err
		}
		if err := c.epochs.SendRekey(ctx, content.NeedRekey{Reason: content.RekeyCloned}, in); err != nil {
			return err
		}
	}
	if at > seen {
		return c.putRecord(epochs.RecBackSeen+name, at)
	}
	return nil
}

// mustContact reports whether this user is responsible for contacting a restored device. In a
// large room only two members are responsible, because each contact starts an epoch whose key
// must be encrypted for every member.
func (c *copies) mustContact(in identity.Conversation) bool {
	few := c.people.Removers(in)
	return !c.epochs.InLarge(in) || slices.Contains(few[:min(2, len(few))], c.User)
}

// handleRequest handles another device's NeedRekey message about a restore or about reused
// message keys.
func (c *copies) handleRequest(ctx context.Context, m *envelope.Opened, n content.NeedRekey) error {
	in := c.epochs.OfEpoch(m.Epoch)
	switch {
	case c.board.Back.Retired > 0 || in.IsZero():
		return nil
	case n.Restored > 0:
		return c.resendToRestored(ctx, in, m.Device, n)
	case m.User == c.User:
		return nil
	case c.epochs.Ring.Ahead(n.Have):
		c.handleRollback(ctx, false)
	}
	if len(n.Epochs) > 0 {
		if err := c.outbox.rekeyAll(ctx, in, m.Device, n); err != nil {
			return err
		}
	} else if len(n.Missing) == 0 {
		// An empty request means that the sender is contacting a restored device, or has
		// finished resending.
		var asked uint32
		if c.board.Back.At == 0 {
			return nil
		}
		// If this device has already asked, the empty request marks the end of the sender's answer.
		if c.recs.Read(epochs.RecBackAsked+history.RecordName(in), &asked) && asked >= c.board.Back.At {
			defer c.screens.Tell(chat.Update{Kind: chat.UpdateContact})
			return c.putRecord(epochs.HeardName(in, m.User), c.board.Back.At)
		}
		return c.requestMissing(ctx, in)
	}
	return c.resendMissing(ctx, in, m.Device, n)
}

// resendMissing re-encrypts the messages that a device could not read because another message
// had already used the same chain index (the message's number in its sender's key chain).
func (c *copies) resendMissing(ctx context.Context, in identity.Conversation, device identity.DeviceID, n content.NeedRekey) error {
	var again []*history.Record
	for _, chain := range n.Missing {
		for i := range epochs.News(chain.Ranges, nil) {
			r, err := c.hist.At(c.hist.Begin(), c.hist.PlaceKey(chain.Epoch, chain.Slot, i))
			if err != nil {
				return err
			}
			if r != nil && r.To() == in && c.outbox.canReseal(r) && !r.BurnedOn(device) && r.Sealed.Epoch == chain.Epoch && r.Sealed.Index == i {
				again = append(again, r)
			}
		}
	}
	if len(again) == 0 {
		return nil
	}
	c.epochs.Offered[device] = n.Prekeys
	if err := c.epochs.Renew(in); err != nil {
		return err
	}
	return c.resend(ctx, device, again)
}

// resend re-encrypts messages for all of their devices. It first clears the receipts of the
// given device, which has lost the messages.
func (c *copies) resend(ctx context.Context, device identity.DeviceID, again []*history.Record) error {
	for _, r := range again {
		for i, d := range r.Devices {
			if d.ID == device {
				r.Devices[i].Got = false
				r.Devices[i].Read = false
				r.Devices[i].File = false
				r.Devices[i].Lost = r.Kind == chat.KindRoom
			}
		}
		if r.File != nil {
			r.File.Arrived = false
		}
		if err := c.outbox.reseal(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// resendToRestored sends a restored device the unexpired messages and the recalls that it
// lacks. Messages that were burned after reading on that device are not resent.
func (c *copies) resendToRestored(ctx context.Context, in identity.Conversation, device identity.DeviceID, n content.NeedRekey) error {
	var given uint32
	if c.recs.Read(epochs.RecBackGiven+history.DeviceIn(device, in), &given) && given >= n.Restored {
		return nil
	} else if given > 0 && !c.epochs.RekeyDue("give/"+history.DeviceIn(device, in)) {
		return nil
	}
	c.epochs.Offered[device] = n.Prekeys
	if err := c.epochs.Renew(in); err != nil {
		return err
	}
	lacking, toErase, err := c.diffWithDevice(in, device, n.Have)
	if err != nil {
		return err
	}
	for _, r := range toErase {
		if err := c.outbox.sendRecall(ctx, r, refsOf(r)); err != nil {
			return err
		}
	}
	if err := c.resend(ctx, device, lacking); err != nil {
		return err
	}
	if len(toErase)+len(lacking) > 0 || !c.epochs.InLarge(in) {
		// An empty request marks the end of the answer.
		if err := c.epochs.SendRekey(ctx, content.NeedRekey{Reason: content.RekeyCloned}, in); err != nil {
			return err
		}
	}
	return c.putRecord(epochs.RecBackGiven+history.DeviceIn(device, in), n.Restored)
}

// refsOf returns the references under which r was encrypted, up to the limit of one recall.
func refsOf(r *history.Record) (refs []envelope.Ref) {
	for _, b := range r.Sealings() {
		if !b.Epoch.IsZero() && len(refs) < content.MaxRecalls {
			refs = append(refs, envelope.Ref{Epoch: b.Epoch, Slot: b.Slot, Index: b.Index})
		}
	}
	return refs
}

// diffWithDevice compares this device's messages in a conversation with the ranges that another
// device holds. The first result lists the messages that the other device lacks. The second
// lists those that it holds but must erase. Both are sorted oldest first.
func (c *copies) diffWithDevice(in identity.Conversation, device identity.DeviceID, have []envelope.ChainRanges) (lacking, toErase []*history.Record, err error) {
	for r, err := range c.hist.Newest(c.hist.RemarksOf(in), c.hist.ConvOf(in)) {
		if err != nil {
			return nil, nil, err
		}
		if !r.Out || r.Synced || c.Elapsed() >= r.Ends || !c.outbox.wasFor(r, device) {
			continue
		}
		held := slices.ContainsFunc(r.Sealings(), func(b history.SealedRecord) bool { return rangesContain(have, b) })
		burned := r.BurnedOn(device)
		switch {
		case held && (burned || r.State == chat.StateRecalled):
			toErase = append(toErase, r)
		case !held && !burned && c.outbox.canReseal(r):
			lacking = append(lacking, r)
		}
	}
	return Reversed(lacking), Reversed(toErase), nil
}

// rangesContain reports whether have includes the chain index of b.
func rangesContain(have []envelope.ChainRanges, b history.SealedRecord) bool {
	return slices.ContainsFunc(have, func(c envelope.ChainRanges) bool {
		return c.Epoch == b.Epoch && c.Slot == b.Slot &&
			slices.ContainsFunc(c.Ranges, func(r envelope.Range) bool { return r.From <= b.Index && b.Index <= r.To })
	})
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
	receipts    *receipts.Receipts
	visibility  *visibility
	screens     *screens
	undelivered *undelivered
	outbox      *outbox
	progress    *progress
	lostRows    *lostRows

	lastReuseReport map[envelope.EpochID]time.Duration // per epoch, Clock.Elapsed at the last report of reused indexes
}
