package delivery

import (
	"context"
	"fmt"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/receipts"
	"outrider/node/chat/rooms"
	"outrider/node/chat/talk"
)

// confirmations applies receipts and tallies to rows. It owns the history.RecAcked records,
// which keep a cumulative receipt from being applied twice.
type confirmations struct {
	history.Owner
	hist      *history.History
	recs      *history.Records
	board     *epochs.Board
	epochs    *epochs.Epochs
	replyKeys *epochs.ReplyKeys
	rooms     *rooms.Rooms
	remarks   *talk.Remarks
	receipts  *receipts.Receipts
	rules     *Rules
	screens   *screens
	lifetimes *Lifetimes
	progress  *progress
	copies    *copies
	fileWaits *FileWaits
}

// takeTally acts on a tally as on the receipts that it stands for.
func (cf *confirmations) takeTally(o *Opening, m *envelope.Opened) error {
	tally, err := content.ParseTally(m.Inner.Body)
	if err != nil {
		return err
	}
	if cf.epochs.OfEpoch(m.Epoch).Kind != chat.KindRoom {
		return rooms.ErrElsewhere
	}
	o.T.Then(func() { cf.progress.noteTallyEpoch(m) })
	cf.rooms.TakeRemoval(o.T, m, tally.Removal)
	chains := make([]envelope.ChainRanges, len(tally.Ticks))
	for i, c := range tally.Ticks {
		chains[i] = c.ChainRanges
	}
	rooms.NoteWitness(cf.rooms, o.T, m, chains)
	o.tallies = append(o.tallies, func() error { return cf.takeTicks(o, m, tally.Ticks) })
	return nil
}

func (cf *confirmations) takeTallies(o *Opening) error {
	rows := map[chat.MessageID]bool{}
	o.tallied = rows
	for _, do := range o.tallies {
		if err := do(); err != nil {
			return err
		}
	}
	o.tallied = nil
	for id := range rows {
		cf.confirmed(o, o.T.Rows[id])
	}
	return nil
}

func (cf *confirmations) takeTicks(o *Opening, m *envelope.Opened, ticks []content.Tick) error {
	var info envelope.EpochInfo
	var member bool
	left := content.MaxTallied * 4
	for _, c := range ticks {
		if c.Epoch != info.ID {
			info, _ = cf.epochs.Ring.Info(c.Epoch)
			member = epochs.IsMember(info, m.Device)
		}
		if !member || int(c.Slot) >= len(info.Members) || info.Members[c.Slot].User != cf.User && m.User != cf.User {
			continue
		}
		receipt := *m
		receipt.Inner.Type = c.Kind
		for n := range epochs.News(c.Ranges, nil) {
			left--
			if left < 0 {
				return nil
			}
			if err := cf.takeReceived(o, &receipt, cf.hist.PlaceKey(c.Epoch, c.Slot, n)); err != nil {
				return err
			}
		}
	}
	return nil
}

// takeReceipt acts on a receipt of another device: for messages of ours, on
// their state; for what another device of our own user has read, on ours.
func (cf *confirmations) takeReceipt(o *Opening, m *envelope.Opened) error {
	rec, err := content.ParseReceipt(m.Inner.Body)
	if err != nil {
		return err
	}
	if err := cf.replyKeys.Take(o.T, m); err != nil {
		return err
	}
	if m.User != cf.User && cf.epochs.Ring.Ahead(rec.Chains) {
		o.T.Finally(func(ctx context.Context) { cf.copies.handleRollback(ctx, false) })
	}
	rooms.NoteWitness(cf.rooms, o.T, m, rec.Chains)
	cf.fileWaits.take(o, m)
	o.deferred = append(o.deferred, func() error { return cf.takeChains(o, m, rec) })
	if report, _ := content.ParseClientReport(m.Inner.Body); len(report.Fetched) > 0 { // a bad report does not void its receipt
		fetched := *m
		fetched.Inner.Type = content.KindFetched
		o.deferred = append(o.deferred, func() error { return cf.takeChains(o, &fetched, content.Receipt{Chains: report.Fetched}) })
	}
	return nil
}

func (cf *confirmations) takeChains(o *Opening, m *envelope.Opened, rec content.Receipt) error {
	for _, c := range rec.Chains {
		info, ok := cf.epochs.Ring.Info(c.Epoch)
		if !ok || int(c.Slot) >= len(info.Members) || !epochs.IsMember(info, m.Device) {
			continue
		}
		if author := info.Members[c.Slot]; author.User != cf.User && m.User != cf.User {
			continue
		}
		if err := cf.takeRanges(o, m, c); err != nil {
			return err
		}
	}
	return nil
}

func (cf *confirmations) takeRanges(o *Opening, m *envelope.Opened, c envelope.ChainRanges) error {
	name := fmt.Sprintf("%s%v/%d/%d/%v", history.RecAcked, c.Epoch, m.Inner.Type, c.Slot, m.Device)
	var body []byte
	var seen []envelope.Range
	if cf.recs.Read(name, &body) {
		if r, err := content.ParseReceipt(body); err == nil && len(r.Chains) == 1 {
			seen = r.Chains[0].Ranges
		}
	}
	acted := slices.Clone(seen)
	for n := range epochs.News(c.Ranges, seen) {
		key := cf.hist.PlaceKey(c.Epoch, c.Slot, n)
		if err := cf.takeReceived(o, m, key); err != nil {
			return err
		}
		acted = epochs.AddIndex(acted, n)
	}
	if len(acted) > content.MaxRanges {
		acted = acted[len(acted)-content.MaxRanges:]
	}
	body, err := content.Receipt{Chains: []envelope.ChainRanges{{Epoch: c.Epoch, Slot: c.Slot, Ranges: acted}}}.Encode()
	if err != nil {
		return err
	}
	cf.recs.Set(o.T, name, body)
	return nil
}

// takeReceived acts on a receipt for one message.
func (cf *confirmations) takeReceived(o *Opening, m *envelope.Opened, key string) error {
	r, err := cf.hist.At(o.T, key)
	if err != nil {
		return err
	}
	if r == nil {
		return cf.takeChangeReceipt(o, m, key)
	}
	if !r.Out {
		if m.User == cf.User && m.Inner.Type == content.TypeRead {
			cf.readElsewhere(o, r)
		}
		return nil
	}
	understood := m.Inner.Type == content.TypeRead || m.Inner.Type == content.KindFetched
	if r.State == chat.StateRecalled || cf.remarks.Outdated(r, key) && !understood {
		return nil
	}
	d := r.Reader(m, cf.User)
	// A receipt for an earlier encryption may be from before the device lost the message. Only a
	// device that answers no repair query is believed, except in a tally, which any member can repeat.
	current := r.Sealed != nil && key == cf.hist.PlaceKey(r.Sealed.Epoch, r.Sealed.Slot, r.Sealed.Index)
	mayBeStale := d.Lost && !current
	if !mayBeStale {
		d.Got = true
	} else if o.tallied == nil && !supportsRepair(cf.Cfg, m.User) {
		d.Got = true
	}
	cf.noteReceipt(r, d, m.Inner.Type)
	cf.confirmed(o, r)
	return nil
}

// takeChangeReceipt acts on a receipt for an edit or recall that another device has sent.
func (cf *confirmations) takeChangeReceipt(o *Opening, m *envelope.Opened, key string) error {
	r, err := cf.hist.RevisedAt(o.T, key)
	switch {
	case r == nil:
		return err // a receipt for a receipt, or for what has expired
	case r.Out:
		edit := history.Record{Kind: r.Kind, Devices: r.Revised.Devices}
		d := edit.Reader(m, cf.User)
		d.Got = true
		cf.noteReceipt(r, d, m.Inner.Type)
		r.Revised.Devices = edit.Devices
		cf.confirmed(o, r)
	case m.User == cf.User && m.Inner.Type == content.TypeRead && r.Unseen():
		cf.lifetimes.MarkRead(o.T, r)
		o.T.Finally(func(context.Context) { cf.screens.Changed(r) })
	}
	return nil
}

// noteReceipt records in d what a receipt for r says beyond delivery.
func (cf *confirmations) noteReceipt(r *history.Record, d *history.DeviceRecord, kind envelope.Type) {
	switch kind {
	case content.KindFetched:
		d.Fetched = true
	case content.TypeRead:
		d.Fetched = true
		d.Read = d.Read || r.Burn > 0 || cf.Cfg.Policies.Policy(cf.User).NoReadReceipts == ""
	case content.TypeComplete:
		d.File = true
		d.HadFile = d.HadFile || d.Lost // the receipt may be from before the loss
	}
}

// confirmed writes what a reader has said of a message. Of tallies it is written once for
// the batch: their rows are long.
func (cf *confirmations) confirmed(o *Opening, r *history.Record) {
	if o.tallied != nil {
		o.T.Rows[r.Msg], o.tallied[r.Msg] = r, true
		return
	}
	cf.progress.delivered(o.T, r)
	o.T.Finally(func(ctx context.Context) { cf.progress.afterReceipt(ctx, r) })
}

// readElsewhere notes that another device of this user has shown a message. That does not end
// the alert for an edit, which the other device may not have had.
func (cf *confirmations) readElsewhere(o *Opening, r *history.Record) {
	if r.Read || r.Gone || r.Urgent() && r.ChangeUnread() {
		return
	}
	cf.lifetimes.markOriginalRead(o.T, r)
	o.T.Finally(func(context.Context) { cf.screens.Changed(r) })
}

func (cf *confirmations) NoteRead(ctx context.Context, r *history.Record) error {
	if !r.Unseen() || !r.Gone && (cf.rules.Withheld(r) != "" || cf.board.Doubts(r)) {
		return nil // nobody has read what is withheld
	}
	t := cf.hist.Begin()
	cf.lifetimes.MarkDisplayed(t, r)
	cf.receipts.ConfirmRow(t, content.TypeRead, r)
	if err := cf.hist.Commit(ctx, t); err != nil {
		return err
	}
	cf.screens.Changed(r)
	return nil
}
