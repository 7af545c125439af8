package delivery

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/changes"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/items"
	"outrider/node/chat/talk"
)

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

// Lacks tells whether a copied row is new here, and has not expired, been deleted or been recalled.
func (ic *incoming) Lacks(r *history.Record) (bool, error) {
	ref := envelope.Ref{Epoch: r.Sealed.Epoch, Slot: r.Sealed.Slot, Index: r.Sealed.Index}
	if ic.recalls.copyRecalled(ref, r.From) || ic.lifetimes.Ending(r) != EndsLater || ic.marks.Deleted(r.To(), r.Name()) {
		return false, nil
	}
	if old, err := ic.hist.Known(r.From, uint64(r.SentMS)); old != nil || err != nil {
		return false, err
	}
	ended, err := ic.lifetimes.hasEnded(r)
	return !ended, err
}

// TakeCopies stores the rows that this device lacks, and counts them. They raise no events:
// screens, bots and TAK clients would take them for new messages.
func (ic *incoming) TakeCopies(ctx context.Context, rows []*history.Record) (int, error) {
	o := &Opening{T: ic.hist.Begin()}
	for _, r := range rows {
		if lacks, err := ic.Lacks(r); err != nil {
			return 0, err
		} else if lacks {
			r.Msg = history.NewID()
			ic.rules.capLifetime(r, ic.User)
			o.visible = append(o.visible, r)
		}
	}
	n := len(o.visible)
	if err := ic.place(o); err != nil {
		clear(ic.hist.Fresh)
		return 0, err
	}
	if err := ic.hist.Commit(ctx, o.T); err != nil {
		return 0, err
	}
	for _, do := range o.T.Last {
		if ic.hist.Closed() {
			return n, chat.ErrLocked
		}
		do(ctx)
	}
	return n, nil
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
			ic.items.Take(o.T, r)
			if r.File != nil {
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
	r.Late = late && !r.Out
	r.OldKey = ic.oldKeys.oldKey(m)
	r.Unverified = o.unverified
	ic.rules.capLifetime(r, m.User)
	if ic.recalls.recalledBefore(m) || ic.marks.Deleted(r.To(), r.Name()) || ic.repeatsGateway(r, o.visible) {
		ic.hist.Writer.Checkpoint() // the vault's files still have the chain key that opens it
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
		return errTooManyItems
	}
	o.visible = append(o.visible, r)
	return nil
}

// newIncoming makes the record of a received message.
func (ic *incoming) newIncoming(ev chat.Arrived, b bundle.Bundle, m *envelope.Opened) (*history.Record, error) {
	age, left := ic.stamps.Lifespan(m.Inner, b)
	if left <= 0 {
		return nil, errLate
	}
	r := &history.Record{
		Msg: history.NewID(), From: m.Device, Prec: b.Header.Precedence, SentMS: int64(min(m.Inner.Sent, math.MaxInt64)), GotMS: ic.NowMS(),
		TTL: int64(m.Inner.TTL / time.Second), Ends: ic.Elapsed() + int64(left/time.Second), Burn: int64(m.Inner.Burn / time.Second),
		Hops: history.HopsOf(b, m.Inner), Sole: m.ReaderPurges, Clone: m.Clone, Form: m.Form, State: chat.StateDelivered,
		Sealed: &history.SealedRecord{ID: ev.ID, Epoch: m.Epoch, Slot: m.Slot, Index: m.Index}, Barred: ic.rules.barred(m),
	}
	c := ic.epochs.OfMessage(m)
	if c.IsZero() && m.User == ic.User {
		c = identity.With(ic.User) // a note
	} else if c.IsZero() {
		return nil, fmt.Errorf("chat: conversation without another member: %w", envelope.ErrMalformed)
	}
	r.SetTo(c)
	switch {
	case m.User == ic.User: // from another device of this user
		r.Out = true
		r.Synced = true
		r.State = chat.StateCarried
	case c.Kind != identity.Direct:
		r.Author = m.User
	}
	if err := r.FillContent(m.Inner); err != nil {
		return nil, err
	}
	r.SetAge(age)
	if !r.Out && r.Live() && !r.Urgent() {
		r.Read = true // a position share is watched on the map, and is no unread message
	}
	if !r.Out && !r.Urgent() && ic.isStepForOthers(r) {
		r.Read = true // its report shows the new state
	}
	if ic.Cfg.Agent.Unaged(ev.ID) {
		r.Run = ic.naps.Began() - 1 // its time began before this run
		r.Transit.Unaged = !ic.Cfg.Clock.Trusted()
	}
	if len(m.Inner.Beside) > 0 {
		fileTAKPosition(ic.Cfg, r)
	}
	return r, nil
}

// isStepForOthers reports whether r is a step of somebody else's report or SOS.
func (ic *incoming) isStepForOthers(r *history.Record) bool {
	s, ok := r.Step()
	if !ok {
		return false
	}
	if s.Emergency != "" {
		return s.From != epochs.NameOf(ic.Cfg.Roster, ic.User)
	}
	author, known := ic.Cfg.Roster.Device(r.Talk.Reply.Device)
	return known && author.User != ic.User
}

// replaceLive makes room for a live position: the sender's earlier one goes.
// newer is true when a later one is here already, or comes in the same batch.
func (ic *incoming) replaceLive(o *Opening, r *history.Record) (newer bool, err error) {
	for _, other := range o.visible {
		if other.Live() && other.From == r.From && other.To() == r.To() && bytes.Equal(other.Track(), r.Track()) && ic.isLater(other, r) {
			return true, nil
		}
	}
	conv := ic.hist.ConvOf(r.To())
	old, err := ic.hist.FindOrNil(history.NameLive, liveKey(r, conv)...)
	switch {
	case err != nil:
		return false, err
	case old != nil && ic.isLater(old, r):
		return true, nil
	case old != nil:
		r.Read = r.Read || old.Read && r.Updates(old)
		r.ContinueShare(old)
		r.Follow(old, r.SentMS-r.Ahead, ic.Elapsed())
		ic.lifetimes.replacePosition(o.T, old, r)
	}
	ic.hist.KeepWay(o.T, r)
	o.T.Add(ic.hist.NameOp(r.Msg, history.NameLive, liveKey(r, conv)...))
	return false, nil
}

// isLater reports whether a device sent position a after b. Its timestamps decide, unless just
// one of them is far ahead of a trusted clock: that one would hide all later positions.
func (ic *incoming) isLater(a, b *history.Record) bool {
	const farMS = int64(time.Hour / time.Millisecond)
	first, last := min(a.SentMS, b.SentMS), max(a.SentMS, b.SentMS)
	if ic.Cfg.Clock.Trusted() && last-max(first, ic.NowMS()) > farMS {
		return ic.stamps.Wrote(a).After(ic.stamps.Wrote(b))
	}
	return a.SentMS > b.SentMS
}

// liveKey names the newest position of a track.
func liveKey(r *history.Record, conv chat.ConversationID) [][]byte {
	return [][]byte{r.From[:], append(conv[:], r.Track()...)}
}
