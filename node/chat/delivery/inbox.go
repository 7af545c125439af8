package delivery

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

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

// An Opening is a batch of arrived bundles that are being decrypted and stored. The batch is
// written in three steps:
//   - the rows (stored messages), with the purge records that will delete the bundles from the
//     mesh and so acknowledge them;
//   - in one commit of the vault (the user's key store), the rows' keys and the keyring's
//     acceptance of the messages;
//   - the purges, and the calls that tell the mesh agent that bundles are consumed.
//
// A crash between the first two steps leaves unreadable rows, and the bundles are decrypted
// again. After a crash between the last two steps, the keyring reports the bundles as
// duplicates, and the third step is done then.
type Opening struct {
	T        *history.Tx
	msgs     []*envelope.Opened        // messages for the keyring to accept
	joints   int                       // joint messages (combined receipts) processed; the keyring does not accept those
	epochs   bool                      // the keyring has something to commit
	purges   []pendingPurge            // to release after the commit
	done     []chat.Arrived            // bundles to report as consumed
	later    []chat.Arrived            // bundles to retry
	visible  []*history.Record         // messages that users see, to be sorted by send time
	entries  []*history.Record         // the messages' entries in the archive queue, also those that were there before
	deferred []func() error            // work that refers to other messages, run after visible is stored
	tallies  []func() error            // receipt summaries, applied after deferred
	tallied  map[chat.MessageID]bool   // rows that tallies have changed
	shares   map[string]*shareRecord   // archived live-location shares, as updated by this batch
	seen     map[identity.UserID]int64 // the recLastSeen records that this batch writes

	// endedKeySender is the sender of the current bundle, if that sender's key is revoked or
	// expired and the user is to be told that the bundle is held back.
	endedKeySender identity.UserID
	keyless        identity.DeviceID // the device whose unknown key the current bundle waits for
	preview        rooms.Preview     // set if the current bundle is a room update that is held back
	unverified     bool              // the current bundle is opened only at the user's request
	// unopened is the number of recUnopened records, which an archive user keeps for bundles that
	// lack a valid sender key. oldKeys.noteUnopened counts the records when it first needs the
	// number, and adds no record beyond maxUnopened.
	unopened    int
	heldChanged bool // this batch has changed the set of held-back bundles
}

// A pendingPurge is an arrived bundle with the purge record that acknowledges it.
type pendingPurge struct {
	ev  chat.Arrived
	rec bundle.PurgeRecord
}

// An inbox decrypts the bundles that arrive for one user, stores their messages and
// acknowledges them.
type inbox struct {
	history.Owner
	watched       *epochs.Watched
	hist          *history.History
	recs          *history.Records
	stamps        *history.Stamps
	board         *epochs.Board
	arch          *epochs.Archive
	epochs        *epochs.Epochs
	issuer        *epochs.Issuer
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
	repairs       *repairs

	pending     map[bundle.ID]chat.Arrived // arrived, cannot be opened yet
	policyWaits bool                       // a pending bundle waits for a policy change
	// An epoch is the period of one sender key, and an epoch start is the bundle that carries
	// that key. An epoch start can itself be encrypted with keys from an earlier epoch.
	// startNeedsEpoch is set when a pending epoch start waits for such keys to arrive.
	// epochArrived is set when the current batch opened an epoch.
	startNeedsEpoch, epochArrived bool
}

// OpenBatch processes arrived bundles. If they bring a new epoch or a room update, it then
// retries the pending bundles that may have waited for it.
func (ib *inbox) OpenBatch(ctx context.Context, batch []chat.Arrived) {
	ib.epochArrived = false
	ib.openBatch(ctx, batch)
	if ib.startNeedsEpoch && ib.epochArrived && !ib.hist.Closed() {
		ib.startNeedsEpoch = false
		ib.retry(ctx)
	}
	ib.FollowRooms(ctx)
}

// FollowRooms does the work that follows from changes to rooms, such as retrying pending
// bundles and re-encrypting for new devices.
func (ib *inbox) FollowRooms(ctx context.Context) {
	for !ib.hist.Closed() && ib.rooms.Changed() {
		ib.issuer.Changed()
		ib.announceRemovals(ctx)
		ib.marks.FollowRooms(ctx)
		ib.shares.endOutside(ctx)
		ib.retry(ctx)
		ib.rooms.Look(ctx)
		ib.progress.FreeStranded(ctx)
	}
}

func (ib *inbox) openBatch(ctx context.Context, batch []chat.Arrived) {
	if ib.board.MayWrite() != nil {
		// A copy restored from a backup has replaced this machine. The bundles are now meant
		// for that copy, so this machine must not acknowledge them.
		return
	}
	o := &Opening{T: ib.hist.Begin()}
	opened := make(map[bundle.ID]bool, len(batch))
	for _, ev := range batch {
		delete(ib.pending, ev.ID)
		// A bundle that occurs twice in the batch is skipped here, because the keyring detects
		// duplicates only after the batch is committed.
		if !opened[ev.ID] {
			opened[ev.ID] = true
			waiting := len(o.later)
			ib.openOne(ctx, o, ev)
			ib.oldKeys.noteHeld(o, ev, len(o.later) > waiting)
		}
	}
	for _, ev := range o.later {
		ib.addPending(ev)
	}
	if err := ib.Settle(ctx, o); err != nil {
		if !history.Quiet(err) {
			ib.Cfg.Log.Warn("chat: processing of received bundles is delayed", "err", err)
		}
		for _, ev := range batch {
			ib.addPending(ev)
		}
	}
}

// addPending keeps a bundle for a retry, unless MaxPending bundles already wait. A bundle that
// is not kept is not lost: the mesh agent delivers it again at the next unlock.
func (ib *inbox) addPending(ev chat.Arrived) {
	if !ib.hist.Closed() && len(ib.pending) < chat.MaxPending {
		ib.pending[ev.ID] = ev
	}
}

// RetryPending retries the bundles that could not be processed earlier.
func (ib *inbox) RetryPending(ctx context.Context) { ib.RetryPendingBetween(ctx, func() {}) }

// RetryPendingBetween is RetryPending, and calls yield after each batch. yield may release the lock.
func (ib *inbox) RetryPendingBetween(ctx context.Context, yield func()) {
	ib.retryBetween(ctx, yield)
	if !ib.hist.Closed() {
		ib.FollowRooms(ctx)
	}
}

func (ib *inbox) retry(ctx context.Context) { ib.retryBetween(ctx, func() {}) }

func (ib *inbox) retryBetween(ctx context.Context, yield func()) {
	urgentFirst := func(a, b chat.Arrived) int { return cmp.Compare(b.Precedence, a.Precedence) }
	for batch := range slices.Chunk(slices.SortedFunc(maps.Values(ib.pending), urgentFirst), MaxBatch) {
		if ib.hist.Closed() {
			return
		}
		// An earlier batch may have caused a retry of its own.
		ib.openBatch(ctx, slices.DeleteFunc(batch, func(ev chat.Arrived) bool { return ib.pending[ev.ID] != ev }))
		yield()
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
		judge.Bundle = bundle.ID{}
		judge.Believed = false
		o.unverified = false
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
		ib.processMessage(ctx, o, ev, b, m)
	case ib.repairs.notes.isNote(b.Header.Tag):
		ib.repairs.openNote(o, ev, b)
	case errors.As(err, &joint):
		ib.takeJoint(ctx, o, ev, b, joint)
	case errors.As(err, &twice):
		ib.handleRepeatedIndex(o, ev, twice.At)
	case errors.Is(err, envelope.ErrOwn):
		o.done = append(o.done, ev)
	case errors.Is(err, envelope.ErrCloned):
		o.T.Finally(func(ctx context.Context) { ib.copies.handleRollback(ctx, true) })
		o.done = append(o.done, ev)
	case errors.Is(err, envelope.ErrKeyGone) && b.Header.Flags&bundle.FlagLive != 0:
		// This is a live position, and a newer one has arrived, so it need not be resent.
		o.done = append(o.done, ev)
	case errors.Is(err, envelope.ErrKeyGone):
		o.T.Finally(func(ctx context.Context) { ib.copies.askEarlierReleases(ctx, ev.Tag) })
		o.done = append(o.done, ev)
	case errors.Is(err, envelope.ErrTooFarAhead):
		o.T.Finally(func(ctx context.Context) { ib.epochs.AskRekey(ctx, ev.Tag, content.RekeyTooFarAhead) })
		o.later = append(o.later, ev)
	case errors.Is(err, envelope.ErrForged), errors.Is(err, envelope.ErrMalformed):
		ib.Cfg.Log.Debug("chat: dropped a bundle that cannot be decrypted", "bundle", ev.ID, "err", err)
		o.done = append(o.done, ev)
	default:
		// A retry may succeed. The sender or epoch is unknown, a later version wrote the
		// message, too many messages are open at once, or there was a local fault.
		ib.oldKeys.noteUnknown(o, err)
		o.later = append(o.later, ev)
	}
}

// handleRepeatedIndex handles a message whose chain index (its number in the author's sequence)
// was already used. If a different message used that index, the author's device was rolled back
// to a backup. Its new messages would be lost, so the author is told.
func (ib *inbox) handleRepeatedIndex(o *Opening, ev chat.Arrived, at envelope.Ref) {
	// A stored purge record shows that this same bundle was accepted just before a crash.
	if _, ok := ib.hist.PurgeFor(ev.ID); ok {
		ib.ackDuplicate(o, ev)
		return
	}
	// Nothing is reported for a redelivery of a bundle that this user has processed. An archive
	// user reports nothing either, because it never sends.
	if ib.watched.Had(ib.User, ev.ID) || ib.epochs.IsArchive(at.Epoch) {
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

// ackDuplicate acknowledges a bundle that was accepted earlier, perhaps just before a crash. If
// its purge record is still stored and not held back, it is released now.
func (ib *inbox) ackDuplicate(o *Opening, ev chat.Arrived) {
	if rec, ok := ib.hist.PurgeFor(ev.ID); ok && !ib.recs.Has(HeldName(ev.ID)) {
		o.purges = append(o.purges, pendingPurge{ev, rec})
		return
	}
	o.done = append(o.done, ev)
}

// openEpoch decrypts an epoch start, which is the bundle that carries the key of a new epoch.
func (ib *inbox) openEpoch(ctx context.Context, o *Opening, ev chat.Arrived, b bundle.Bundle) {
	info, sealed, err := ib.epochs.OpenWrap(b)
	var wrong *envelope.WrongSecret
	switch {
	case err == nil:
		ib.epochOpened(ctx, o, info)
		// A bundle for this device alone is purged. The field info.Opening (unrelated to the
		// type Opening) marks a bundle that is shared by many members. That one is kept,
		// because other users of this node may need it.
		if !info.Opening {
			ib.owePurge(o, ev, b, bundle.PurgeKey(info.PurgeKey))
			// If the bundle is a copy with raised precedence, the original is purged too.
			if sealed.Header.Precedence != b.Header.Precedence {
				o.purges = append(o.purges, pendingPurge{ev, bundle.NewPurgeRecord(sealed, bundle.PurgeKey(info.PurgeKey))})
			}
		}
	case errors.Is(err, envelope.ErrNotForUs): // this user no longer watches the bundle's tag (its address)
	case errors.Is(err, envelope.ErrNoPrekey):
		// The prekey that decrypts this epoch start is gone. Either it was a one-time prekey
		// and the epoch start was opened before a crash, or it was destroyed on schedule. Its
		// issuer is unknown here, and finds out with a repair query.
		ib.ackDuplicate(o, ev)
	case errors.As(err, &wrong):
		ib.oneSecret.Keep(o.T, wrong)
		o.done = append(o.done, ev)
	case errors.Is(err, epochs.ErrReaderSends):
		// An archive user may not be an ordinary member. The bundle is kept for a retry,
		// because a policy that has not arrived here yet may have ended that user's archive
		// role.
		ib.Cfg.Log.Info("chat: an epoch waits that has an archive user as a member", "bundle", ev.ID)
		o.later = append(o.later, ev)
	case errors.Is(err, envelope.ErrForged), errors.Is(err, envelope.ErrMalformed):
		ib.openReport(ctx, o, ev, b)
	default:
		ib.deferEpochStart(o, ev, err)
	}
}

// epochOpened records a newly opened epoch and starts watching its tags.
func (ib *inbox) epochOpened(ctx context.Context, o *Opening, info envelope.EpochInfo) {
	// The secret is forwarded to the archive user before the epoch is committed, so that this
	// step is repeated after a crash.
	ib.oneSecret.PassOn(ctx, info)
	ib.arch.LetIn(info.Issuer)
	o.epochs, ib.epochArrived = true, true
	if !info.Known || !ib.recs.Has(history.RecTags+info.ID.String()) {
		ib.epochs.NoteTags(o.T, info.ID)
		o.T.Finally(ib.watch)
	}
	if !info.Known && info.Group.Kind == chat.KindRoom {
		ib.issuer.Changed()
	}
	if !info.Known {
		ib.rooms.NoteEpoch(o.T, info)
		late, err := epochs.CountLate(ib.epochs, info.Issuer)
		o.T.Err = errors.Join(o.T.Err, err)
		if !late {
			ib.replyKeys.Offer(o.T, info.ID, info.Issuer, epochs.OffersForStart)
		}
	}
}

// watch registers the current tags with the mesh agent, which then delivers the bundles that
// arrived before their tag was known.
func (ib *inbox) watch(ctx context.Context) {
	if err := ib.epochs.Watch(ctx); err != nil {
		ib.Cfg.Log.Warn("chat: watch a new epoch", "err", err)
	}
}

// deferEpochStart keeps an epoch start for a retry. The error says why it could not be opened.
func (ib *inbox) deferEpochStart(o *Opening, ev chat.Arrived, why error) {
	ib.oldKeys.noteUnknown(o, why)
	o.later = append(o.later, ev)
	switch {
	case errors.Is(why, envelope.ErrUnknownEpoch):
		ib.startNeedsEpoch = true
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
	o.purges = append(o.purges, pendingPurge{ev, rec})
	o.T.AddErr(ib.hist.SealValue(ib.hist.PurgeKey(ev.ID), history.PurgeValue{Bundle: ev.ID, Record: rec.Append(nil)}))
}

// Settle commits a batch, notifies the user's clients, and then acknowledges the bundles to the mesh.
func (ib *inbox) Settle(ctx context.Context, o *Opening) error {
	defer ib.hist.Writer.Lazily(ib.onlyPositions(o))()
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
		if r.Gone { // recalled within the batch in which it arrived
			ib.lifetimes.forgetKeys(r)
			ib.hist.Writer.Checkpoint() // the vault's files still have the chain key that opens it
		}
	}
	for _, r := range o.visible {
		ib.screens.show(chat.UpdateMessage, r)
	}
	ib.repairs.opened(o.msgs)
	for _, do := range o.T.Last {
		if ib.hist.Closed() {
			return chat.ErrLocked
		}
		do(ctx)
	}
	ib.hist.Writer.AfterErasure(func() { // a recall is confirmed only when its message is unrecoverable
		if !ib.hist.Closed() {
			ib.acknowledge(ctx, o)
		}
	})
	return nil
}

// onlyPositions reports whether all messages of a batch are transient live positions.
func (ib *inbox) onlyPositions(o *Opening) bool {
	isMail := func(m *envelope.Opened) bool { return !envelope.IsLive(m.Index) || ib.epochs.IsArchive(m.Epoch) }
	mustStay := func(r *history.Record) bool { return !r.Transient() }
	return len(o.msgs) > 0 && !o.epochs && o.joints == 0 && !slices.ContainsFunc(o.msgs, isMail) && !slices.ContainsFunc(o.visible, mustStay)
}

// acknowledge releases the batch's purges and tells the mesh agent which bundles are consumed.
// A step that fails is repeated when the agent delivers the bundle again.
func (ib *inbox) acknowledge(ctx context.Context, o *Opening) {
	t := ib.hist.Begin()
	records := make([]bundle.PurgeRecord, len(o.purges))
	for i, p := range o.purges {
		records[i] = p.rec
	}
	errs := ib.hist.Writer.PurgeEach(ctx, records)
	for i, p := range o.purges {
		if err := errs[i]; err != nil {
			ib.Cfg.Log.Warn("chat: acknowledge", "bundle", p.ev.ID, "err", err)
			ib.addPending(p.ev)
			continue
		}
		t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: ib.hist.PurgeKey(p.ev.ID)})
	}
	if err := ib.epochs.Finished(ctx, o.done); err != nil {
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

// MaxBatch is the most arrived bundles that are stored in one commit. It limits the memory for
// their payloads to 2 MiB.
const MaxBatch = 32

// Release processes the held-back bundles of a sender whose key was revoked, as far as the
// rules for that key allow. It returns how many bundles were opened and how many remain.
func (ib *inbox) Release(ctx context.Context, from identity.UserID) (opened, remaining int) {
	held := func() (all []chat.Arrived) {
		for _, id := range ib.oldKeys.heldFrom(from) {
			if ev, waits := ib.pending[id]; waits {
				all = append(all, ev)
			}
		}
		return all
	}
	before := held()
	// Repeat while there is progress, because one bundle may depend on another.
	for todo, last := before, -1; len(todo) != last; todo, last = held(), len(todo) {
		for batch := range slices.Chunk(todo, MaxBatch) {
			if !ib.hist.Closed() {
				ib.oldKeys.whileReleasing(from, func() { ib.openBatch(ctx, batch) })
			}
		}
	}
	ib.FollowRooms(ctx)
	remaining = len(held())
	return max(0, len(before)-remaining), remaining
}
