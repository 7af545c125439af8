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
)

// A node's folder can be put back from a copy: by outrider restore, with cp, or
// as the image of a card. The device then has forgotten what came and went
// since, and its partners have not. It starts over (envelope.StartOver) and asks
// everybody it writes with to give again what it does not have. Partners that
// it has forgotten learn of it from its prekeys, and call.
//
// A board that was thought lost may turn up. Of two boards with one device the
// one restored last goes on. The other one learns that from the prekeys too,
// and retires: what it holds stays readable, it sends and opens nothing more,
// and has what it opened since sent to the other.

// Open looks whether the folder was put back since the user was unlocked last.
func (c *copies) Open() error {
	c.recs.Read(epochs.RecBack, &c.board.Back)
	if at := c.Cfg.Restored; !at.IsZero() && at.UnixMilli() != c.board.Back.Folder {
		return c.startOver(at, at.UnixMilli())
	}
	if c.epochs.Ring.RolledBack() { // what came last was acknowledged, and its keys are gone
		return c.startOver(c.Cfg.Clock.Now(), 0)
	}
	return nil
}

// startOver makes sure that nothing is sealed under a key that is out already.
func (c *copies) startOver(at time.Time, folder int64) error {
	seen := uint32(0)
	if d, ok := c.Cfg.Roster.Device(c.Device); ok {
		seen = newestNumber(d)
	}
	if err := c.epochs.Ring.StartOver(at, seen); err != nil {
		return fmt.Errorf("chat: start over: %w", err)
	}
	c.Cfg.Log.Warn("chat: this device was restored from a backup; requesting missing data from the others")
	c.epochs.Unshown = true // the new prekeys go out, and questions to everybody
	c.progress.lookAgain()
	return c.board.Save(func(b *epochs.BackRecord) {
		*b = epochs.BackRecord{Folder: cmp.Or(folder, b.Folder), At: prekey.RestoredAt(c.epochs.Ring.NextPrekey()), Redo: true, Began: c.NowMS(), Elapsed: c.Elapsed()}
	})
}

// wentBack acts on a sign that this device has forgotten what it sealed. What
// others say is believed once a day: it costs them nothing to say it. A message
// of its own that it does not know proves it once; after a restore it is one of
// the old board.
func (c *copies) wentBack(ctx context.Context, own bool) {
	if c.board.Back.Retired > 0 || own && c.board.Back.At > 0 || !own && !c.epochs.RekeyDue("startover") {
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

// another tells whether a restore is another one than one known before: a
// year of prekeys moves the number by one.
func another(at, before uint32) bool { return at > before+1 }

// Look does what is due for copies of this device and of others, whenever
// somebody may have come or gone. What fails is tried again within a minute.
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
		case another(at, prekey.RestoredAt(c.epochs.Ring.NextPrekey())):
			if err := c.retire(ctx, at); err != nil {
				return err
			}
		case c.board.Back.Retired == 0: // prekeys of ours that we have forgotten
			if err := c.startOver(c.Cfg.Clock.Now(), 0); err != nil {
				return err
			}
		}
	}
	if c.board.Back.Retired > 0 {
		return nil
	}
	if err := errors.Join(c.redo(ctx), c.tellAllReused(ctx), c.lostRows.askAll(ctx)); err != nil {
		return err
	}
	if c.board.Back.At > 0 {
		if err := errors.Join(c.hearOld(), c.askAll(ctx)); err != nil {
			return err
		}
	}
	return c.callRestored(ctx)
}

// hearOld notes that the old board has turned up and retired.
func (c *copies) hearOld() error {
	d, _ := c.Cfg.Roster.Device(c.Device)
	for _, p := range d.Prekeys {
		if at := p.NotBefore.UnixMilli(); p.Number == 0 && !p.NotBefore.Before(prekey.RestoreTime(c.board.Back.At)) && at > c.board.Back.Old {
			c.Cfg.Log.Warn("chat: the machine that this node was restored from has reappeared; it no longer sends messages", "seen", p.NotBefore)
			return c.board.Save(func(b *epochs.BackRecord) { b.Old = at })
		}
	}
	return nil
}

// redo seals again what was on its way in epochs from before the restore. Some
// of it has arrived and some was sealed under used keys: nobody here knows.
func (c *copies) redo(ctx context.Context) error {
	if !c.board.Back.Redo {
		return nil
	}
	for id := range c.undelivered.Ids {
		r, err := c.hist.Get(id)
		if err != nil || !r.Out || r.Synced || r.Gone || r.Sealed == nil || r.Settled() || c.Elapsed() >= r.Ends || !c.epochs.Ring.Spent(r.Sealed.Epoch) {
			continue // a row that cannot be read is somebody else's to report
		}
		if err := c.outbox.reseal(ctx, r); err != nil {
			return err
		}
	}
	return c.board.Save(func(b *epochs.BackRecord) { b.Redo = false })
}

// askAll asks everybody who may have something for this device.
func (c *copies) askAll(ctx context.Context) error {
	for _, v := range c.people.Acquainted() {
		if c.hist.Closed() || ctx.Err() != nil {
			return nil
		}
		var asked uint32
		again := c.recs.Read(epochs.RecBackAsked+history.RecordName(v), &asked) && asked >= c.board.Back.At
		if again && !c.requestLost(v) || c.arch.Archives() || c.outbox.mayWriteIn(v) != nil || !c.epochs.Reachable(v) {
			continue
		}
		if again { // a new epoch, for their new prekeys
			if err := c.epochs.Ring.Refresh(c.epochs.SealedAs(v)); err != nil {
				return err
			}
		}
		if err := c.ask(ctx, v); err != nil {
			return err
		}
	}
	return nil
}

// recAskedAmong + conversation holds restores(conversation) as it was when this device asked last.
const recAskedAmong = "back/among/"

// requestLost tells whether a device of a conversation has been restored while this
// one's request may have been on its way. It may have lost the prekey that opens the request.
func (c *copies) requestLost(in identity.Conversation) bool {
	if c.Elapsed()-c.board.Back.Elapsed >= int64(epochs.ReceiptLife/time.Second) {
		return false
	}
	var then uint32
	c.recs.Read(recAskedAmong+history.RecordName(in), &then)
	return then != c.restores(in)
}

// restores is a number that changes when a device of another member is restored.
func (c *copies) restores(in identity.Conversation) (sum uint32) {
	for _, u := range c.people.Others(in) {
		for _, d := range c.Cfg.Roster.Devices(u) {
			sum += prekey.RestoredAt(newestNumber(d))
		}
	}
	return sum
}

// ask tells the devices of one conversation, and the other ones of this user, what this
// device holds of theirs.
func (c *copies) ask(ctx context.Context, in identity.Conversation) error {
	n := content.NeedRekey{Reason: content.RekeyCloned, Restored: c.board.Back.At}
	for _, e := range c.epochs.Ring.Epochs(c.epochs.SealedAs(in)) {
		n.Have = append(n.Have, c.epochs.Ring.Received(e)...)
	}
	n.Have = epochs.Trim(n.Have)
	among := c.restores(in) // read first: the roster may change while the request is encrypted
	if err := c.epochs.SendRekey(ctx, n, in); err != nil {
		return err
	}
	if err := c.note(recAskedAmong+history.RecordName(in), among); err != nil {
		return err
	}
	return c.note(epochs.RecBackAsked+history.RecordName(in), c.board.Back.At)
}

func (c *copies) note(name string, at uint32) error {
	b, err := identity.Marshal(at)
	if err != nil {
		return err
	}
	return c.recs.PutRecord(name, b)
}

// callRestored tells devices that were restored that this user has written to
// them: they may have forgotten.
func (c *copies) callRestored(ctx context.Context) error {
	for _, v := range c.hist.Convs {
		in := v.To()
		for _, u := range c.people.Others(in) {
			for _, d := range c.Cfg.Roster.Devices(u) {
				if c.hist.Closed() || u == c.User {
					continue
				}
				if err := c.callDevice(ctx, in, d); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (c *copies) callDevice(ctx context.Context, in identity.Conversation, d chat.Device) error {
	name := history.DeviceIn(d.ID, in)
	at := prekey.RestoredAt(newestNumber(d))
	if at == 0 {
		return nil
	}
	var seen, given uint32
	c.recs.Read(epochs.RecBackSeen+name, &seen)
	c.recs.Read(epochs.RecBackGiven+name, &given)
	if another(at, max(seen, given)) && !c.arch.Archives() && c.epochs.Reachable(in) && c.calls(in) {
		if err := c.epochs.Ring.Refresh(c.epochs.SealedAs(in)); err != nil {
			return err
		}
		if err := c.epochs.SendRekey(ctx, content.NeedRekey{Reason: content.RekeyCloned}, in); err != nil {
			return err
		}
	}
	if at > seen {
		return c.note(epochs.RecBackSeen+name, at)
	}
	return nil
}

// calls tells whether it is for this user to call a restored device. In a large room two do
// it for all: each call has a wrap for everybody.
func (c *copies) calls(in identity.Conversation) bool {
	few := c.people.Removers(in)
	return !c.epochs.InLarge(in) || slices.Contains(few[:min(2, len(few))], c.User)
}

// take answers a device that speaks of copies.
func (c *copies) take(ctx context.Context, m *envelope.Opened, n content.NeedRekey) error {
	in := c.epochs.OfEpoch(m.Epoch)
	switch {
	case c.board.Back.Retired > 0 || in.IsZero():
		return nil
	case n.Restored > 0:
		return c.give(ctx, in, m.Device, n)
	case m.User == c.User:
		return nil
	case c.epochs.Ring.Ahead(n.Have):
		c.wentBack(ctx, false)
	}
	if len(n.Epochs) > 0 {
		if err := c.outbox.rekeyAll(ctx, in, m.Device, n); err != nil {
			return err
		}
	} else if len(n.Missing) == 0 { // a call: they have written to a device that was restored
		var asked uint32
		if c.board.Back.At == 0 {
			return nil
		}
		if c.recs.Read(epochs.RecBackAsked+history.RecordName(in), &asked) && asked >= c.board.Back.At { // their answer is whole
			defer c.screens.Tell(chat.Update{Kind: chat.UpdateContact})
			return c.note(epochs.HeardName(in, m.User), c.board.Back.At)
		}
		return c.ask(ctx, in)
	}
	return c.giveMissing(ctx, in, m.Device, n)
}

// giveMissing seals again what a device says was not for it to read: another
// message had taken the place.
func (c *copies) giveMissing(ctx context.Context, in identity.Conversation, device identity.DeviceID, n content.NeedRekey) error {
	var again []*history.Record
	for _, chain := range n.Missing {
		for i := range epochs.News(chain.Ranges, nil) {
			r, err := c.hist.At(c.hist.Begin(), c.hist.PlaceKey(chain.Epoch, chain.Slot, i))
			if err != nil {
				return err
			}
			if r != nil && r.To() == in && c.outbox.canGive(r) && !r.BurnedOn(device) && r.Sealed.Epoch == chain.Epoch && r.Sealed.Index == i {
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
	return c.giveAgain(ctx, device, again)
}

// giveAgain seals messages again, for all devices. One is not called delivered
// to a device that has lost it.
func (c *copies) giveAgain(ctx context.Context, device identity.DeviceID, again []*history.Record) error {
	for _, r := range again {
		for i, d := range r.Devices {
			if d.ID == device {
				r.Devices[i].Got, r.Devices[i].Read, r.Devices[i].File = false, false, false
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

// give gives a restored device what it does not have: messages that still
// live, and recalls. What burned there stays gone.
func (c *copies) give(ctx context.Context, in identity.Conversation, device identity.DeviceID, n content.NeedRekey) error {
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
	again, gone, err := c.lacking(in, device, n.Have)
	if err != nil {
		return err
	}
	for _, r := range gone {
		if err := c.outbox.sendRecall(ctx, r, refsOf(r)); err != nil {
			return err
		}
	}
	if err := c.giveAgain(ctx, device, again); err != nil {
		return err
	}
	if len(gone)+len(again) > 0 || !c.epochs.InLarge(in) {
		if err := c.epochs.SendRekey(ctx, content.NeedRekey{Reason: content.RekeyCloned}, in); err != nil { // that was all
			return err
		}
	}
	return c.note(epochs.RecBackGiven+history.DeviceIn(device, in), n.Restored)
}

func refsOf(r *history.Record) (refs []envelope.Ref) {
	for _, b := range r.Sealings() {
		if !b.Epoch.IsZero() && len(refs) < content.MaxRecalls {
			refs = append(refs, envelope.Ref{Epoch: b.Epoch, Slot: b.Slot, Index: b.Index})
		}
	}
	return refs
}

// lacking goes through our messages in a conversation, the oldest first: again are
// those that a device does not have, gone those that it has and should not.
func (c *copies) lacking(in identity.Conversation, device identity.DeviceID, have []envelope.ChainRanges) (again, gone []*history.Record, err error) {
	for r, err := range c.hist.Newest(c.hist.RemarksOf(in), c.hist.ConvOf(in)) {
		if err != nil {
			return nil, nil, err
		}
		if !r.Out || r.Synced || c.Elapsed() >= r.Ends || !c.outbox.wasFor(r, device) {
			continue
		}
		there := slices.ContainsFunc(r.Sealings(), func(b history.SealedRecord) bool { return holds(have, b) })
		burned := r.BurnedOn(device)
		switch {
		case there && (burned || r.State == chat.StateRecalled):
			gone = append(gone, r)
		case !there && !burned && c.outbox.canGive(r):
			again = append(again, r)
		}
	}
	return Reversed(again), Reversed(gone), nil
}

// holds tells whether ranges name a sealing.
func holds(have []envelope.ChainRanges, b history.SealedRecord) bool {
	return slices.ContainsFunc(have, func(c envelope.ChainRanges) bool {
		return c.Epoch == b.Epoch && c.Slot == b.Slot &&
			slices.ContainsFunc(c.Ranges, func(r envelope.Range) bool { return r.From <= b.Index && b.Index <= r.To })
	})
}

// reusedPause is how often authors are told, as long as it happens.
const reusedPause = time.Minute

// tellReused names the messages of an epoch that took a used place, and what
// is held of it, by which the author sees that it went back.
func (c *copies) tellReused(ctx context.Context, e envelope.EpochID) error {
	now := c.Cfg.Clock.Elapsed()
	missing := c.receipts.Noted(epochs.RecReused, e)
	if last, ok := c.told[e]; len(missing) == 0 || ok && now-last < reusedPause {
		return nil
	}
	in := c.epochs.OfEpoch(e)
	if in.IsZero() || c.epochs.IsArchive(e) {
		return c.recs.PutRecord(epochs.RecReused+e.String(), nil)
	}
	c.told[e] = now
	n := content.NeedRekey{Reason: content.RekeyCloned, Missing: missing, Have: epochs.Trim(c.epochs.Ring.Received(e))}
	if err := c.epochs.SendRekey(ctx, n, in); err != nil {
		return err
	}
	return c.recs.PutRecord(epochs.RecReused+e.String(), nil)
}

// tellAllReused tells what had to wait.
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

// retire ends this board's part: another one was restored from its copy.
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
		err = c.Cfg.Roster.PublishPrekeys(ctx, c.Device, []prekey.Publication{last})
	}
	if err == nil {
		err = c.board.Save(func(b *epochs.BackRecord) { b.Retired = at })
	}
	if err == nil {
		c.screens.Tell(chat.Update{Kind: chat.UpdateContact})
	}
	return err
}

// handOver has the other board given what this one has opened since: its
// author was told that it arrived. What is written in epochs that this board
// has started since is sealed again too: the other one does not know them.
func (c *copies) handOver(ctx context.Context, with identity.Conversation, since time.Time) error {
	n := content.NeedRekey{Reason: content.RekeyCloned}
	var in envelope.EpochID
	for _, e := range c.epochs.Ring.Epochs(c.epochs.SealedAs(with)) {
		if info, _ := c.epochs.Ring.Info(e); int64(info.Sent) >= since.UnixMilli() && len(n.Epochs) < content.MaxRekeys {
			n.Epochs = append(n.Epochs, e)
		}
		if !c.epochs.Ring.Spent(e) {
			in = e // the newest
		}
	}
	for before, more := uint64(math.MaxUint64), true; more; {
		rows, err := c.visibility.Page(c.hist.ConvOf(with), before, chat.MaxPage)
		if err != nil {
			return err
		}
		more = len(rows) == chat.MaxPage
		for _, r := range rows {
			if before = r.Order; !r.Out && !r.Gone && r.Sealed != nil && r.GotMS >= since.UnixMilli() {
				n.Missing = epochs.AddPlace(n.Missing, *r.Sealed)
			}
		}
	}
	if len(n.Missing)+len(n.Epochs) == 0 || in.IsZero() {
		return nil
	}
	n.Missing = epochs.Trim(n.Missing)
	body, err := n.Encode()
	if err == nil {
		_, err = c.epochs.SendControl(ctx, in, content.TypeNeedRekey, body, bundle.Priority, epochs.ReceiptLife)
	}
	return err
}

// copies sees to copies of one session's device.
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

	told map[envelope.EpochID]time.Duration // when an author was told of indexes used twice
}
