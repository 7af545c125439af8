package delivery

import (
	"bytes"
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
	"outrider/mesh/identity"
	"outrider/node/chat/changes"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/items"
	"outrider/node/chat/receipts"
	"outrider/node/chat/rooms"
	"outrider/node/chat/talk"
)

// maxUnknown is how many messages of unknown types wait unopened for a later
// version of this program.
const maxUnknown = 64

// take gives an opened message its place.
func (ib *inbox) take(ctx context.Context, o *Opening, ev chat.Arrived, b bundle.Bundle, m *envelope.Opened) {
	if ib.epochs.IsArchive(m.Epoch) {
		ib.queue.takeCopy(ctx, o, ev, b, m)
		return
	}
	if err := ib.admit(m); err != nil {
		ib.turnAway(o, ev, m, err)
		return
	}
	if ib.leaves(m) {
		ib.epochs.Ring.Refuse(m)
		o.later = append(o.later, ev)
		return
	}
	visible := isVisible(m.Inner.Type)
	switch err := ib.takeContent(ctx, o, ev, b, m); {
	case errors.Is(err, rooms.ErrBehind), errors.Is(err, errNoRoom):
		ib.epochs.Ring.Refuse(m)
		o.later = append(o.later, ev)
		return
	case errors.Is(err, errLate) && visible: // by our clock, which may be wrong: it waits for its end by age, and for a better clock
		ib.epochs.Ring.Refuse(m)
		o.later = append(o.later, ev)
		return
	case errors.Is(err, errLate):
		o.msgs, o.done = append(o.msgs, m), append(o.done, ev)
		return
	case errors.Is(err, envelope.ErrUnsupported):
		o.later = append(o.later, ev)
		return
	case errors.Is(err, envelope.ErrMalformed):
		ib.Cfg.Log.Debug("chat: dropped content that is malformed", "bundle", ev.ID)
		ib.epochs.Ring.Refuse(m) // or a receipt for others would name it too
		o.done = append(o.done, ev)
		return
	case err != nil:
		o.T.Err = errors.Join(o.T.Err, err)
		return
	}
	o.msgs = append(o.msgs, m)
	ib.epochs.NoteHome(o.T, m.Device, ev.From)
	if visible && !o.unverified {
		ib.replyKeys.Offer(o.T, m.Epoch, m.Device, epochs.OffersForMessage)
	}
	held := visible && ib.holds.holdBack(o.T, ev, m, o.unverified)
	if m.ReaderPurges {
		ib.owePurge(o, ev, b, bundle.PurgeKey(m.PurgeKey))
		if !held {
			return
		}
		o.purges = o.purges[:len(o.purges)-1] // written down, not told
	}
	o.done = append(o.done, ev)
	if visible && !held {
		ib.receipts.Confirm(o.T, receipts.Note{Kind: content.TypeReceipt, At: envelope.Ref{Epoch: m.Epoch, Slot: m.Slot, Index: m.Index}, Prec: b.Header.Precedence, Size: int64(len(b.Payload))})
	}
}

// isVisible tells whether people see content of a type, or what it does to a message.
func isVisible(t envelope.Type) bool {
	return t == content.TypeText || t == content.TypeFile || t == content.TypeLocation || t == content.TypeCallRecord || history.IsRemark(t)
}

func (ib *inbox) takeContent(ctx context.Context, o *Opening, ev chat.Arrived, b bundle.Bundle, m *envelope.Opened) error {
	late, err := ib.rooms.Admit(m, isVisible(m.Inner.Type))
	if err != nil {
		return err
	}
	switch t := m.Inner.Type; {
	case isVisible(t):
		return ib.incoming.takeVisible(o, ev, b, m, late)
	case t == content.TypeReceipt, t == content.TypeRead, t == content.TypeComplete:
		return ib.confirmations.takeReceipt(o, m)
	case t == content.TypeTally:
		return ib.confirmations.takeTally(o, m)
	case t == content.TypeRecall:
		return ib.recalls.takeRecall(o, m)
	case (t == content.TypeNeedRekey || t == content.TypeWhole || t == content.TypeCall) && ib.oldKeys.oldKey(m):
		return nil // nothing can be sent to that device any more
	case t == content.TypeNeedRekey:
		return ib.takeNeedRekey(o, m)
	case t == content.TypeWhole:
		return ib.changes.TakeAsk(o.T, m)
	case t == content.TypeCall:
		return ib.takeCall(o, b, m)
	case t == content.TypeRoom:
		_, err := ib.rooms.Take(ctx, o.T, m)
		if err == nil && ib.rooms.Restoring() {
			o.T.Finally(ib.progress.ResumeUnsent)
		}
		return err
	case t == content.TypeMark:
		return ib.marks.Take(ctx, o.T, m)
	case len(ib.pending) < maxUnknown:
		return envelope.ErrUnsupported
	}
	return nil
}

// errLate means that a message's own time was over when it came.
var errLate = errors.New("chat: message expired before it arrived")

// errNoRoom means that the author of an item has too many here.
var errNoRoom = errors.New("chat: too many items of one author")

// admit judges a message that was opened in an epoch that was permitted.
func (ib *inbox) admit(m *envelope.Opened) error {
	if ib.arch.Reader(m.User) != nil && m.User != ib.User {
		return epochs.ErrReaderSends
	}
	if !isVisible(m.Inner.Type) {
		return nil // says nothing that could be archived
	}
	info, _ := ib.epochs.Ring.Info(m.Epoch)
	if ib.arch.LacksReader(info.Members, int64(min(m.Inner.Written(), 1<<62))) {
		return ib.arch.Refused(epochs.ErrUnarchived, info.Members)
	}
	return nil
}

// turnAway keeps what may not be shown for later, unopened; what can never be
// shown is dropped.
func (ib *inbox) turnAway(o *Opening, ev chat.Arrived, m *envelope.Opened, why error) {
	if errors.Is(why, epochs.ErrReaderSends) {
		ib.Cfg.Log.Warn("chat: dropped a message of an archive user, who may not send", "bundle", ev.ID)
		o.msgs, o.done = append(o.msgs, m), append(o.done, ev)
		return
	}
	ib.Cfg.Log.Info("chat: a message is delayed", "bundle", ev.ID, "err", why)
	ib.arch.NoteRefused(ev.ID, why)
	ib.epochs.Ring.Refuse(m)
	o.later = append(o.later, ev)
}

// incoming turns decrypted or copied messages into rows, without duplicates.
type incoming struct {
	history.Owner
	naps          *history.Naps
	hist          *history.History
	recs          *history.Records
	stamps        *history.Stamps
	epochs        *epochs.Epochs
	remarks       *talk.Remarks
	marks         *talk.Marks
	items         *items.Shelf
	changes       *changes.Changes
	rules         *Rules
	screens       *screens
	files         *Files
	lifetimes     *Lifetimes
	queue         *queue
	oldKeys       *oldKeys
	recalls       *recalls
	confirmations *confirmations
}

// place puts the rows of a batch in order of sending, and then does what
// depends on them.
func (ic *incoming) place(o *Opening) error {
	slices.SortStableFunc(o.visible, func(a, b *history.Record) int { return cmp.Compare(a.SentMS, b.SentMS) })
	all := o.visible
	kept := make([]*history.Record, 0, len(all))
	for _, r := range all {
		if r.Arch != nil {
			ic.queue.placeArchive(o, r)
			continue
		}
		if r.Item != nil {
			if ic.items.Take(o.T, r); r.File != nil {
				ic.files.PinOp(o.T, r)
				o.T.Finally(func(context.Context) { ic.files.CheckFile(r.Msg) })
			}
			continue
		}
		if r.Remark() { // before recalls, which may name it
			o.deferred = slices.Insert(o.deferred, 0, func() error { return ic.remarks.Take(o.T, r) })
			continue
		}
		if err := ic.remarks.Adopt(o.T, r); err != nil {
			return err
		}
		if r.Live() {
			if newer, err := ic.replaceLive(o, r); err != nil {
				return err
			} else if newer {
				continue
			}
		}
		kept = append(kept, r)
		ic.recs.NoteArrival(o.T, r)
		ic.hist.Put(o.T, r)
		o.T.Add(ic.hist.NameOps(r)...)
		if r.File != nil {
			ic.files.PinOp(o.T, r)
			o.T.Finally(func(context.Context) { ic.files.CheckFile(r.Msg) })
		}
	}
	if slices.ContainsFunc(all, func(r *history.Record) bool { return r.Arch != nil }) {
		o.T.Finally(func(context.Context) { ic.screens.Tell(chat.Update{Kind: chat.UpdateArchive}) })
	}
	o.visible = kept
	for _, do := range o.deferred {
		if err := do(); err != nil {
			return err
		}
	}
	return ic.confirmations.takeTallies(o)
}

// takeVisible makes the record of a text, file or location, unless it is here.
func (ic *incoming) takeVisible(o *Opening, ev chat.Arrived, b bundle.Bundle, m *envelope.Opened, late bool) error {
	r, err := ic.newIncoming(ev, b, m)
	if err != nil {
		return err
	}
	if err := ic.changes.Admit(r, m.Epoch); err != nil {
		return err
	}
	r.Late, r.OldKey, r.Unverified = late && !r.Out, ic.oldKeys.oldKey(m), o.unverified
	ic.rules.shorten(r, m.User)
	if ic.recalls.recalledBefore(m) || ic.marks.Deleted(r.To(), r.Name()) {
		return nil
	}
	old, err := ic.hist.Known(m.Device, m.Inner.Sent)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(o.visible, func(o *history.Record) bool { return o.From == r.From && o.SentMS == r.SentMS && r.Repeats(o) })
	if i >= 0 {
		old = o.visible[i]
	}
	if old != nil && r.Repeats(old) {
		ic.changes.Again(o.T, old, r, i < 0)
		return nil // sealed again for somebody else, or delivered twice
	}
	if ended, err := ic.lifetimes.hasEnded(r); ended || err != nil {
		return err
	}
	if r.Item != nil && !ic.items.Admit(r) {
		return errNoRoom
	}
	o.visible = append(o.visible, r)
	return nil
}

// newIncoming makes the record of a received message.
func (ic *incoming) newIncoming(ev chat.Arrived, b bundle.Bundle, m *envelope.Opened) (*history.Record, error) {
	left := ic.stamps.Remaining(m.Inner, b.Hop)
	if left <= 0 {
		return nil, errLate
	}
	r := &history.Record{
		Msg: history.NewID(), From: m.Device, Prec: b.Header.Precedence, SentMS: int64(min(m.Inner.Sent, math.MaxInt64)), GotMS: ic.NowMS(),
		TTL: int64(m.Inner.TTL / time.Second), Ends: ic.Elapsed() + int64(left/time.Second), Burn: int64(m.Inner.Burn / time.Second),
		Hops: history.HopsOf(b, m.Inner), Sole: m.ReaderPurges, Clone: m.Clone, State: chat.StateDelivered,
		Sealed: &history.SealedRecord{ID: ev.ID, Epoch: m.Epoch, Slot: m.Slot, Index: m.Index}, Barred: ic.rules.barred(m),
	}
	if ic.stamps.Passed(m.Inner) == 0 && ic.Cfg.Agent.Unaged(ev.ID) {
		r.Run = ic.naps.Began() - 1 // its time began before this run
	}
	c := ic.epochs.OfEpoch(m.Epoch)
	if c.IsZero() && m.User == ic.User {
		c = identity.With(ic.User) // a note
	} else if c.IsZero() {
		return nil, fmt.Errorf("chat: conversation without another member: %w", envelope.ErrMalformed)
	}
	r.SetTo(c)
	switch {
	case m.User == ic.User: // from another device of this user
		r.Out, r.Synced, r.State = true, true, chat.StateCarried
	case c.Kind != identity.Direct:
		r.Author = m.User
	}
	return r, r.FillContent(m.Inner)
}

// replaceLive makes room for a live position: the sender's earlier one goes.
// newer is true when a later one is here already, or comes in the same batch.
func (ic *incoming) replaceLive(o *Opening, r *history.Record) (newer bool, err error) {
	for _, other := range o.visible {
		if other.Live() && other.From == r.From && other.To() == r.To() && bytes.Equal(other.Track(), r.Track()) && other.SentMS > r.SentMS {
			return true, nil
		}
	}
	conv := ic.hist.ConvOf(r.To())
	old, err := ic.hist.FindOrNil(history.NameLive, liveKey(r, conv)...)
	switch {
	case err != nil:
		return false, err
	case old != nil && old.SentMS > r.SentMS:
		return true, nil
	case old != nil:
		r.Follow(old, r.SentMS-r.Ahead, ic.Elapsed())
		ic.lifetimes.erase(o.T, old)
	}
	ic.hist.KeepWay(o.T, r)
	o.T.Add(ic.hist.NameOp(r.Msg, history.NameLive, liveKey(r, conv)...))
	return false, nil
}

// liveKey names the newest position of a track.
func liveKey(r *history.Record, conv chat.ConversationID) [][]byte {
	return [][]byte{r.From[:], append(conv[:], r.Track()...)}
}

// takeCall hands a step of a call on, once it is durable that it was taken.
func (ib *inbox) takeCall(o *Opening, b bundle.Bundle, m *envelope.Opened) error {
	c, err := content.ParseCall(m.Inner.Body)
	switch {
	case err != nil:
		return err
	case m.User == ib.User:
		return nil // said by another device of this user
	case ib.marks.Hides(identity.With(m.User)), ib.rules.apart(m.User) != "":
		return nil
	case ib.epochs.OfEpoch(m.Epoch).Kind != identity.Direct:
		return nil // calls of many are for a later version
	case ib.stamps.Remaining(m.Inner, b.Hop) <= 0 || m.Inner.TTL > CallLife:
		return errLate
	}
	if ib.Cfg.Calls != nil {
		o.T.Finally(func(context.Context) { ib.Cfg.Calls(ib.User, m.User, c) })
	}
	return nil
}

// takeNeedRekey answers a device that cannot read what we sent.
func (ib *inbox) takeNeedRekey(o *Opening, m *envelope.Opened) error {
	n, err := content.ParseNeedRekey(m.Inner.Body)
	if err != nil {
		return err
	}
	if n.Reason == content.RekeyCloned || n.Restored > 0 {
		o.T.Finally(func(ctx context.Context) {
			if err := ib.copies.take(ctx, m, n); err != nil && !history.Quiet(err) {
				ib.Cfg.Log.Warn("chat: cannot answer a device that was restored from a backup", "err", err)
			}
		})
		return nil
	}
	if m.User == ib.User {
		return nil
	}
	c := ib.epochs.OfEpoch(m.Epoch)
	o.T.Finally(func(ctx context.Context) {
		if ib.epochs.RekeyDue("by/" + history.DeviceIn(m.Device, c)) {
			if err := ib.outbox.rekeyAll(ctx, c, m.Device, n); err != nil && !history.Quiet(err) {
				ib.Cfg.Log.Warn("chat: re-encrypt", "err", err)
			}
		}
	})
	return nil
}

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
		o.T.Finally(func(ctx context.Context) { cf.copies.wentBack(ctx, false) })
	}
	rooms.NoteWitness(cf.rooms, o.T, m, rec.Chains)
	o.deferred = append(o.deferred, func() error { return cf.takeChains(o, m, rec) })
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
	if err != nil || r == nil {
		return err // a receipt for a receipt, or for what has expired
	}
	if !r.Out {
		if m.User == cf.User && m.Inner.Type == content.TypeRead {
			cf.readElsewhere(o, r)
		}
		return nil
	}
	if r.State == chat.StateRecalled || cf.remarks.Outdated(r, key) {
		return nil
	}
	d := r.Reader(m, cf.User)
	// Any member can repeat a tally from before the device lost the message.
	d.Got = d.Got || !d.Lost || o.tallied == nil || r.Sealed != nil && key == cf.hist.PlaceKey(r.Sealed.Epoch, r.Sealed.Slot, r.Sealed.Index)
	switch m.Inner.Type {
	case content.TypeRead:
		d.Read = d.Read || r.Burn > 0 || cf.Cfg.Policies.Policy(cf.User).NoReadReceipts == ""
	case content.TypeComplete:
		d.File = true
	}
	cf.confirmed(o, r)
	return nil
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

// recalls applies the recalls that arrive. It owns the recRecalled records.
type recalls struct {
	history.Owner
	hist      *history.History
	recs      *history.Records
	epochs    *epochs.Epochs
	remarks   *talk.Remarks
	marks     *talk.Marks
	screens   *screens
	lifetimes *Lifetimes
}

// recRecalled + epoch/slot/index: recalled before it came; the value is until
// when that is to be remembered, s of Clock.Elapsed.
const recRecalled = "recalled/"

func recalledName(ref envelope.Ref) string {
	return fmt.Sprintf("%s%v/%d/%d", recRecalled, ref.Epoch, ref.Slot, ref.Index)
}

// takeRecall shreds what a sender has taken back.
func (rs *recalls) takeRecall(o *Opening, m *envelope.Opened) error {
	rec, err := content.ParseRecall(m.Inner.Body)
	if err != nil {
		return err
	}
	o.deferred = append(o.deferred, func() error { return rs.takeRefs(o, m, rec) })
	return nil
}

func (rs *recalls) takeRefs(o *Opening, m *envelope.Opened, rec content.Recall) error {
	for _, ref := range rec.Messages {
		info, ok := rs.epochs.Ring.Info(ref.Epoch)
		if !ok {
			if err := rs.recallCopy(o, m, ref); err != nil {
				return err
			}
			continue
		}
		if int(ref.Slot) >= len(info.Members) || info.Members[ref.Slot].Device != m.Device {
			continue // not the sender's own
		}
		o.T.Finally(func(ctx context.Context) { rs.forwardRecall(ctx, m.Epoch, ref) })
		if err := rs.takeRecallOf(o, ref); err != nil {
			return err
		}
	}
	return nil
}

func (rs *recalls) takeRecallOf(o *Opening, ref envelope.Ref) error {
	r, err := rs.hist.At(o.T, rs.hist.PlaceKey(ref.Epoch, ref.Slot, ref.Index))
	if err != nil {
		return err
	}
	if r == nil { // it is still under way
		rs.recs.Set(o.T, recalledName(ref), rs.Elapsed()+int64(rs.Cfg.MaxTTL/time.Second))
		return nil
	}
	if r.Gone && r.State != chat.StateExpired { // recalled already, or it burned: what its note says stays true
		return nil
	}
	rs.lifetimes.empty(o.T, r, chat.StateRecalled)
	o.T.Finally(func(ctx context.Context) { rs.recalled(ctx, r) })
	return nil
}

// recalledBefore tells whether a message was taken back before it came.
func (rs *recalls) recalledBefore(m *envelope.Opened) bool {
	return rs.recs.Has(recalledName(envelope.Ref{Epoch: m.Epoch, Slot: m.Slot, Index: m.Index}))
}

// ForgetRecalls drops notes of recalls whose messages cannot come any more.
func (rs *recalls) ForgetRecalls() error {
	now := rs.Elapsed()
	for name := range rs.recs.Records(recRecalled) {
		var until int64
		if rs.recs.Read(name, &until) && until > now {
			continue
		}
		if err := rs.recs.PutRecord(name, nil); err != nil {
			return err
		}
	}
	return nil
}

// readElsewhere notes that another device of this user has shown a message.
func (cf *confirmations) readElsewhere(o *Opening, r *history.Record) {
	if r.Read || r.Gone {
		return
	}
	cf.lifetimes.MarkRead(o.T, r)
	o.T.Finally(func(context.Context) { cf.screens.Changed(r) })
}

func (cf *confirmations) NoteRead(ctx context.Context, r *history.Record) error {
	if r.Out || r.Read || r.Gone || cf.rules.Withheld(r) != "" || cf.board.Doubts(r) {
		return nil // nobody has read what is withheld
	}
	t := cf.hist.Begin()
	cf.lifetimes.MarkRead(t, r)
	cf.receipts.ConfirmRow(t, content.TypeRead, r)
	if err := cf.hist.Commit(ctx, t); err != nil {
		return err
	}
	cf.screens.Changed(r)
	return nil
}
