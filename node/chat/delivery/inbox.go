package delivery

import (
	"context"
	"errors"
	"slices"
	"sync"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/changes"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/receipts"
	"outrider/node/chat/rooms"
	"outrider/node/chat/talk"
)

// An Opening is a batch of arrived bundles on its way into rows. Order of
// writing: rows with the purge records that may be released later; then, in
// one commit of the vault, the rows' keys and the keyring's acceptance; then
// purges and the agent's Consumed. A crash after the first leaves unreadable
// rows and opens the bundles again; a crash after the second is caught up when
// the keyring calls them duplicates.
type Opening struct {
	T        *history.Tx
	msgs     []*envelope.Opened
	joints   int  // joint messages that were taken; the keyring does not accept them
	epochs   bool // the keyring has something to commit
	purges   []release
	done     []chat.Arrived
	later    []chat.Arrived
	visible  []*history.Record         // what users see, to be put in order of sending
	deferred []func() error            // what speaks of other messages, done when those are put
	tallies  []func() error            // done after those
	tallied  map[chat.MessageID]bool   // rows that tallies have changed
	shares   map[string]*shareRecord   // of live positions that are archived, as this batch leaves them
	seen     map[identity.UserID]int64 // the recLastSeen records that this batch writes

	lateOf      identity.UserID   // whose ended key the current bundle has, if a user would miss it
	keyless     identity.DeviceID // for want of whose key it waits
	preview     rooms.Preview     // of the current bundle, if it is news of a room that is held back
	unverified  bool              // it is opened only because the user asks for it
	unopened    int
	heldChanged bool
}

// A release is a purge record that acknowledges a bundle.
type release struct {
	ev  chat.Arrived
	rec bundle.PurgeRecord
}

// An inbox opens what arrives.
type inbox struct {
	history.Owner
	watched       *epochs.Watched
	hist          *history.History
	recs          *history.Records
	stamps        *history.Stamps
	board         *epochs.Board
	arch          *epochs.Archive
	epochs        *epochs.Epochs
	replyKeys     *epochs.ReplyKeys
	oneSecret     *epochs.OneSecret
	rooms         *rooms.Rooms
	marks         *talk.Marks
	changes       *changes.Changes
	receipts      *receipts.Receipts
	rules         *Rules
	screens       *screens
	holds         *heldReceipts
	files         *Files
	lifetimes     *Lifetimes
	outbox        *outbox
	progress      *progress
	shares        *shares
	queue         *queue
	copies        *copies
	oldKeys       *oldKeys
	recalls       *recalls
	confirmations *confirmations
	incoming      *incoming
	presence      *Presence

	pending     map[bundle.ID]chat.Arrived // arrived, cannot be opened yet
	policyWaits bool                       // one of them waits for a policy to change
	// stepWaits: among them is a step that needs another epoch, or this device's share of one.
	stepWaits, epochCame bool
}

// OpenBatch opens what has arrived, and what has waited for the news of rooms among it.
func (ib *inbox) OpenBatch(ctx context.Context, batch []chat.Arrived) {
	ib.epochCame = false
	if ib.openBatch(ctx, batch); ib.stepWaits && ib.epochCame && !ib.hist.Closed() {
		ib.stepWaits = false
		ib.retry(ctx)
	}
	ib.FollowRooms(ctx)
}

// FollowRooms does what a change of a room makes possible or necessary.
func (ib *inbox) FollowRooms(ctx context.Context) {
	for !ib.hist.Closed() && ib.rooms.Changed() {
		ib.announce(ctx)
		ib.marks.FollowRooms(ctx)
		ib.shares.endOutside(ctx)
		ib.retry(ctx)
		ib.rooms.Look(ctx)
		ib.progress.FreeStranded(ctx)
	}
}

func (ib *inbox) openBatch(ctx context.Context, batch []chat.Arrived) {
	if ib.board.MayWrite() != nil {
		return // it is for the board that goes on, and would be acknowledged here
	}
	o := &Opening{T: ib.hist.Begin()}
	opened := make(map[bundle.ID]bool, len(batch))
	for _, ev := range batch {
		delete(ib.pending, ev.ID)
		if !opened[ev.ID] { // the ring knows of duplicates only once the batch is settled
			opened[ev.ID] = true
			waiting := len(o.later)
			ib.openOne(ctx, o, ev)
			ib.oldKeys.noteHeld(o, ev, len(o.later) > waiting)
		}
	}
	for _, ev := range o.later {
		ib.wait(ev)
	}
	if err := ib.Settle(ctx, o); err != nil {
		if !history.Quiet(err) {
			ib.Cfg.Log.Warn("chat: processing of received bundles is delayed", "err", err)
		}
		for _, ev := range batch {
			ib.wait(ev)
		}
	}
}

// wait keeps a bundle for another try. The agent holds it in any case, so what
// does not fit here comes back with the next unlocking.
func (ib *inbox) wait(ev chat.Arrived) {
	if !ib.hist.Closed() && len(ib.pending) < chat.MaxPending {
		ib.pending[ev.ID] = ev
	}
}

// RetryPending tries what could not be opened again.
func (ib *inbox) RetryPending(ctx context.Context) {
	ib.retry(ctx)
	ib.FollowRooms(ctx)
}

func (ib *inbox) retry(ctx context.Context) {
	var batch []chat.Arrived
	for _, ev := range ib.pending {
		if batch = append(batch, ev); len(batch) == MaxBatch {
			ib.openBatch(ctx, batch)
			batch = nil
		}
		if ib.hist.Closed() {
			return
		}
	}
	if len(batch) > 0 {
		ib.openBatch(ctx, batch)
	}
}

func (ib *inbox) openOne(ctx context.Context, o *Opening, ev chat.Arrived) {
	b, arrivedAs, err := ib.load(ctx, ev.ID)
	switch {
	case errors.Is(err, chat.ErrNotFound):
		delete(ib.arch.TurnedAway, ev.ID)
		ib.oldKeys.forgetStranger(ev.ID)
		return // purged or expired meanwhile
	case err != nil:
		o.later = append(o.later, ev)
		return
	}
	judge := &ib.epochs.Standing
	judge.Bundle, judge.Start = arrivedAs, b.Header.Kind == bundle.KindEpoch
	waiting := len(o.later)
	defer func() {
		judge.Bundle, judge.Believed, o.unverified = bundle.ID{}, false, false
		ib.oldKeys.noteStranger(o, ev)
		ib.oldKeys.noteUnopened(o, ev, len(o.later) > waiting)
	}()
	switch b.Header.Kind {
	case bundle.KindMessage:
		ib.openAndMark(ctx, o, ev, b)
	case bundle.KindEpoch:
		ib.openEpoch(ctx, o, ev, b)
	case bundle.KindBlob:
		ib.files.openBlob(o, ev, b)
	default:
		o.done = append(o.done, ev)
	}
}

func (ib *inbox) openMessage(ctx context.Context, o *Opening, ev chat.Arrived, b bundle.Bundle) {
	m, err := ib.epochs.Ring.Open(b.Header.Tag, b.Header.Raw(), b.Payload)
	var twice *envelope.Repeated
	var joint *envelope.Joint
	if err == nil {
		m.Inner = content.Lengthen(m.Inner)
	}
	switch {
	case err == nil && ib.oldKeys.holdsBack(o, m):
		ib.epochs.Ring.Refuse(m)
		o.later = append(o.later, ev)
	case err == nil && m.Inner.Type == content.TypeStart:
		ib.takeStart(ctx, o, ev, b, m)
	case err == nil:
		ib.take(ctx, o, ev, b, m)
	case errors.As(err, &joint):
		ib.takeJoint(ctx, o, ev, b, joint)
	case errors.As(err, &twice):
		ib.tookPlace(o, ev, twice.At)
	case errors.Is(err, envelope.ErrOwn):
		o.done = append(o.done, ev)
	case errors.Is(err, envelope.ErrCloned):
		o.T.Finally(func(ctx context.Context) { ib.copies.wentBack(ctx, true) })
		o.done = append(o.done, ev)
	case errors.Is(err, envelope.ErrKeyGone) && b.Header.Flags&bundle.FlagLive != 0: // a newer one has come
		o.done = append(o.done, ev)
	case errors.Is(err, envelope.ErrKeyGone):
		o.T.Finally(func(ctx context.Context) { ib.epochs.AskRekey(ctx, ev.Tag, content.RekeyKeyGone) })
		o.done = append(o.done, ev)
	case errors.Is(err, envelope.ErrTooFarAhead):
		o.T.Finally(func(ctx context.Context) { ib.epochs.AskRekey(ctx, ev.Tag, content.RekeyTooFarAhead) })
		o.later = append(o.later, ev)
	case errors.Is(err, envelope.ErrForged), errors.Is(err, envelope.ErrMalformed):
		ib.Cfg.Log.Debug("chat: dropped a bundle that cannot be decrypted", "bundle", ev.ID, "err", err)
		o.done = append(o.done, ev)
	default: // unknown sender or epoch, a later version, too many at once, a fault of ours
		ib.oldKeys.noteUnknown(o, err)
		o.later = append(o.later, ev)
	}
}

// tookPlace handles a message whose place was taken before. If another message
// stands there, its author went back to an earlier copy: what it says now would
// be lost, so the author is told.
func (ib *inbox) tookPlace(o *Opening, ev chat.Arrived, at envelope.Ref) {
	if _, ok := ib.hist.PurgeFor(ev.ID); ok { // accepted just before a crash
		ib.again(o, ev)
		return
	}
	if ib.watched.Had(ib.User, ev.ID) || ib.epochs.IsArchive(at.Epoch) { // an archive user tells nobody
		o.done = append(o.done, ev)
		return
	}
	r, err := ib.hist.At(o.T, ib.hist.PlaceKey(at.Epoch, at.Slot, at.Index))
	if err != nil {
		o.T.Err = errors.Join(o.T.Err, err)
		return
	}
	o.done = append(o.done, ev)
	if r != nil && slices.ContainsFunc(r.Sealings(), func(b history.SealedRecord) bool { return b.ID == ev.ID }) {
		return
	}
	ib.receipts.NoteIndex(o.T, epochs.RecReused, &history.Record{Sealed: &history.SealedRecord{Epoch: at.Epoch, Slot: at.Slot, Index: at.Index}})
	o.T.Finally(func(ctx context.Context) {
		if err := ib.copies.tellReused(ctx, at.Epoch); err != nil && !history.Quiet(err) {
			ib.Cfg.Log.Warn("chat: tell an author of messages that cannot be read", "err", err)
		}
	})
}

// again handles what was accepted before, perhaps just before a crash: what was
// to be released then is released now.
func (ib *inbox) again(o *Opening, ev chat.Arrived) {
	if rec, ok := ib.hist.PurgeFor(ev.ID); ok && !ib.recs.Has(HeldName(ev.ID)) {
		o.purges = append(o.purges, release{ev, rec})
		return
	}
	o.done = append(o.done, ev)
}

// openEpoch opens the start of an epoch.
func (ib *inbox) openEpoch(ctx context.Context, o *Opening, ev chat.Arrived, b bundle.Bundle) {
	info, sealed, err := ib.epochs.OpenWrap(b)
	var wrong *envelope.WrongSecret
	switch {
	case err == nil:
		ib.began(ctx, o, info)
		if !info.Opening { // which stays unconsumed: who else on this node needs it is not known
			ib.owePurge(o, ev, b, bundle.PurgeKey(info.PurgeKey))
			if sealed.Header.Precedence != b.Header.Precedence { // the first sending need not travel any more
				o.purges = append(o.purges, release{ev, bundle.NewPurgeRecord(sealed, bundle.PurgeKey(info.PurgeKey))})
			}
		}
	case errors.Is(err, envelope.ErrNotForUs): // the tag is watched no more
	case errors.Is(err, envelope.ErrNoPrekey):
		// Opened before a crash with a key that serves once, or made for a key
		// destroyed on schedule: current ones are published all the time.
		ib.again(o, ev)
	case errors.As(err, &wrong):
		ib.oneSecret.Keep(o.T, wrong)
		o.done = append(o.done, ev)
	case errors.Is(err, epochs.ErrReaderSends):
		ib.Cfg.Log.Info("chat: an epoch waits that has an archive user as a member", "bundle", ev.ID) // the designation may have ended
		o.later = append(o.later, ev)
	case errors.Is(err, envelope.ErrForged), errors.Is(err, envelope.ErrMalformed):
		ib.Cfg.Log.Debug("chat: dropped an epoch start that cannot be decrypted", "bundle", ev.ID, "err", err)
		o.done = append(o.done, ev)
	default:
		ib.startWaits(o, ev, err)
	}
}

// began sees to an epoch that was opened.
func (ib *inbox) began(ctx context.Context, o *Opening, info envelope.EpochInfo) {
	ib.oneSecret.PassOn(ctx, info) // before the epoch is kept: after a crash it is opened again
	ib.arch.LetIn(info.Issuer)
	o.epochs, ib.epochCame = true, true
	if !info.Known || !ib.recs.Has(history.RecTags+info.ID.String()) {
		ib.epochs.NoteTags(o.T, info.ID)
		o.T.Finally(ib.watch)
	}
	if !info.Known {
		ib.rooms.NoteEpoch(o.T, info)
		late, err := epochs.CountLate(ib.epochs, info.Issuer)
		if o.T.Err = errors.Join(o.T.Err, err); !late {
			ib.replyKeys.Offer(o.T, info.ID, info.Issuer, epochs.OffersForStart)
		}
	}
}

// watch makes the agent deliver what came before its tag was known.
func (ib *inbox) watch(ctx context.Context) {
	if err := ib.epochs.Watch(ctx); err != nil {
		ib.Cfg.Log.Warn("chat: watch a new epoch", "err", err)
	}
}

// startWaits keeps the start of an epoch for later.
func (ib *inbox) startWaits(o *Opening, ev chat.Arrived, why error) {
	ib.oldKeys.noteUnknown(o, why)
	switch o.later = append(o.later, ev); {
	case errors.Is(why, envelope.ErrUnknownEpoch):
		ib.stepWaits = true
	case errors.Is(why, envelope.ErrOpening):
		o.T.Finally(ib.watch)
	case errors.Is(why, epochs.ErrUnarchived), errors.Is(why, epochs.ErrUnknownReader):
		ib.Cfg.Log.Info("chat: an epoch is delayed", "bundle", ev.ID, "err", why)
		ib.arch.NoteRefused(ev.ID, why)
	}
}

// owePurge notes that a bundle is to be purged once everything is durable.
func (ib *inbox) owePurge(o *Opening, ev chat.Arrived, b bundle.Bundle, key bundle.PurgeKey) {
	rec := bundle.NewPurgeRecord(b, key)
	o.purges = append(o.purges, release{ev, rec})
	o.T.AddErr(ib.hist.SealValue(ib.hist.PurgeKey(ev.ID), history.PurgeValue{Bundle: ev.ID, Record: rec.Append(nil)}))
}

// Settle makes a batch durable and then tells the network.
func (ib *inbox) Settle(ctx context.Context, o *Opening) error {
	if err := ib.incoming.place(o); err != nil {
		clear(ib.hist.Fresh)
		return err
	}
	err := ib.hist.CommitWith(ctx, o.T, len(o.msgs) > 0 || o.epochs, func() error {
		if err := ib.epochs.Ring.Accept(o.msgs...); err != nil {
			return err
		}
		return ib.epochs.Ring.Commit()
	})
	if err != nil {
		return err
	}
	for _, r := range o.T.Rows {
		if r.Gone { // taken back in the batch that it came with
			ib.lifetimes.forgetKeys(r)
		}
	}
	for _, r := range o.visible {
		ib.screens.show(chat.UpdateMessage, r)
	}
	for _, do := range o.T.Last {
		if ib.hist.Closed() {
			return chat.ErrLocked
		}
		do(ctx)
	}
	ib.acknowledge(ctx, o)
	return nil
}

// acknowledge releases purges and tells the agent what needs no delivery any
// more. Whatever fails is repeated when the agent delivers the bundle again.
func (ib *inbox) acknowledge(ctx context.Context, o *Opening) {
	t := ib.hist.Begin()
	errs := make([]error, len(o.purges))
	var all sync.WaitGroup // at once, so that they share a sync of the disk
	for i, p := range o.purges {
		all.Go(func() { errs[i] = ib.Cfg.Agent.Purge(ctx, p.rec) })
	}
	all.Wait()
	for i, p := range o.purges {
		if err := errs[i]; err != nil {
			ib.Cfg.Log.Warn("chat: acknowledge", "bundle", p.ev.ID, "err", err)
			ib.wait(p.ev)
			continue
		}
		t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: ib.hist.PurgeKey(p.ev.ID)})
	}
	if err := ib.watched.Finished(ctx, ib.User, o.done, ib.epochs.HostedReaders); err != nil {
		ib.Cfg.Log.Warn("chat: mark as consumed", "err", err)
	}
	if ib.hist.Closed() {
		return
	}
	if err := ib.hist.CommitRows(ctx, t); err != nil && !history.Quiet(err) {
		ib.Cfg.Log.Warn("chat: forget acknowledged bundles", "err", err)
	}
}

// SweepPurges forgets purge records of bundles that are gone.
func (ib *inbox) SweepPurges(ctx context.Context) {
	t := ib.hist.Begin()
	for p, err := range ib.Cfg.Store.List(history.BucketChat, ib.hist.Key(history.KindPurge)) {
		var v history.PurgeValue
		if err != nil || len(t.Ops) >= 500 {
			break
		}
		if ib.hist.OpenValue(p.Key, p.Value, &v) != nil || !ib.Cfg.Agent.Explain(ctx, v.Bundle).Held {
			t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: p.Key})
		}
	}
	if err := ib.hist.CommitRows(ctx, t); err != nil && !history.Quiet(err) {
		ib.Cfg.Log.Warn("chat: forget old acknowledgements", "err", err)
	}
}

// MaxBatch is how many arrivals one commit serves: it bounds the memory for
// their payloads to 2 MiB.
const MaxBatch = 32

// Release opens what is held back of a sender, as far as the standing of the key allows.
func (ib *inbox) Release(ctx context.Context, from identity.UserID) (opened, left int) {
	held := func() (all []chat.Arrived) {
		for _, id := range ib.oldKeys.heldFrom(from) {
			if ev, waits := ib.pending[id]; waits {
				all = append(all, ev)
			}
		}
		return all
	}
	before := held()
	for todo, last := before, -1; len(todo) != last; todo, last = held(), len(todo) { // one may need another
		for batch := range slices.Chunk(todo, MaxBatch) {
			if !ib.hist.Closed() {
				ib.oldKeys.whileReleasing(from, func() { ib.openBatch(ctx, batch) })
			}
		}
	}
	ib.FollowRooms(ctx)
	left = len(held())
	return max(0, len(before)-left), left
}
