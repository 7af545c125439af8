package delivery

import (
	"context"
	"errors"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/items"
	"outrider/node/chat/rooms"
	"outrider/node/chat/talk"
)

// progress tracks the delivery state of sent messages until all recipients have them.
type progress struct {
	history.Owner
	hist        *history.History
	recs        *history.Records
	people      *epochs.People
	arch        *epochs.Archive
	epochs      *epochs.Epochs
	rooms       *rooms.Rooms
	remarks     *talk.Remarks
	items       *items.Shelf
	screens     *screens
	undelivered *undelivered
	outbox      *outbox
	nextDevices *nextDevices

	// heard holds, for each device, the start time (Unix ms) of the newest epoch in which the
	// device sent a summary of receipts. An epoch is the period of one sender key.
	heard map[deviceInConversation]uint64

	Regrouped bool // devices may have changed since the last search for messages that must be re-encrypted
}

// lookAgain schedules a search for restored devices, and for messages that a recipient's
// current devices cannot decrypt.
func (pr *progress) lookAgain() { pr.Regrouped = true }

// Carried updates a message's state when a peer or the core has taken a copy of its bundle.
func (pr *progress) Carried(ctx context.Context, ev chat.Carried) error {
	if _, ok := pr.epochs.Wraps[ev.ID]; ok {
		return pr.wrapCarried(ctx, ev)
	}
	r, err := pr.hist.FindOrNil(history.NameBundle, ev.ID[:])
	if err != nil || r == nil || r.Sealed == nil || r.Sealed.ID != ev.ID {
		return err
	}
	switch {
	case ev.AtCore: // the core is not a node, so no carrier is recorded
		return pr.outbox.raise(ctx, r, chat.StateAtCore)
	case ev.AtReader && pr.onlyRecipientReads(r) || pr.epochs.AtHome(r.Sealed.Epoch, ev.Peer):
		return pr.raiseBy(ctx, r, chat.StateAtNode, ev.Peer)
	}
	return pr.raiseBy(ctx, r, chat.StateCarried, ev.Peer)
}

// raiseBy advances the stored state and stores the peers that took a copy, so that they are
// known after a restart.
func (pr *progress) raiseBy(ctx context.Context, r *history.Record, st chat.State, peers ...identity.NodeID) error {
	before, known := r.State, len(r.Carriers)
	r.Carriers = Merged(r.Carriers, peers)
	if err := pr.outbox.raise(ctx, r, st); err != nil || r.State != before {
		return err
	}
	if len(r.Carriers) == known || r.Gone {
		return nil
	}
	return pr.hist.Save(ctx, r)
}

// wrapCarried handles the event that a peer has taken the bundle with an epoch's key. If the
// peer hosts the recipient, the peer is recorded as a "home" of the epoch. The epoch's messages
// that the peer took earlier then advance to StateAtNode.
func (pr *progress) wrapCarried(ctx context.Context, ev chat.Carried) error {
	w := pr.epochs.Wraps[ev.ID]
	if !ev.AtReader || w.Own || pr.epochs.Crosses(w.Epoch) || len(w.Homes) >= epochs.MaxHomes || slices.Contains(w.Homes, ev.Peer) {
		return nil
	}
	w.Homes = append(slices.Clone(w.Homes), ev.Peer)
	t := pr.hist.Begin()
	pr.recs.Set(t, history.RecWrap+ev.ID.String(), w)
	t.Then(func() { pr.epochs.Wraps[ev.ID] = w })
	if err := pr.hist.Commit(ctx, t); err != nil {
		return err
	}
	for id := range pr.undelivered.Ids {
		r, err := pr.hist.Get(id)
		if err != nil || r.Kind != identity.Direct || r.Sealed == nil || r.Sealed.Epoch != w.Epoch || r.State != chat.StateCarried {
			continue // unreadable rows are reported elsewhere
		}
		if slices.Contains(pr.Cfg.Agent.Explain(ctx, r.Sealed.ID).Carriers, ev.Peer) {
			if err := pr.outbox.raise(ctx, r, chat.StateAtNode); err != nil {
				return err
			}
		}
	}
	return nil
}

// onlyRecipientReads reports whether only the recipient's devices read r. If not, a node that
// announces a reader of r may merely host another device of the sender, or the archive user.
func (pr *progress) onlyRecipientReads(r *history.Record) bool {
	return r.Kind == identity.Direct && !pr.epochs.Crosses(r.Sealed.Epoch) && !slices.ContainsFunc(r.Devices, func(d history.DeviceRecord) bool { return d.Own }) && pr.epochs.ArchiveFlags(r.Sealed.Epoch) == 0
}

// Purged handles the purge of a bundle, which is its deletion from all nodes. For a message
// with a single reading device, the purge is the delivery receipt.
func (pr *progress) Purged(ctx context.Context, ev chat.Purged) error {
	pr.epochs.WithdrawCopies(ctx, ev)
	if pr.epochs.ConfirmWrap(ev.ID) {
		return nil
	}
	r, err := pr.hist.FindOrNil(history.NameBundle, ev.ID[:])
	if err != nil || r == nil || !r.Out || r.Synced || r.State == chat.StateRecalled || r.Sealed == nil {
		return err
	}
	return pr.purgedRecord(ctx, r, ev.ID, &ev.Key)
}

func (pr *progress) purgedRecord(ctx context.Context, r *history.Record, id bundle.ID, key *bundle.PurgeKey) error {
	part := r.Sealed
	if part.ID != id {
		part = r.Blob()
	}
	switch {
	case part == nil || part.ID != id || !r.Sole || r.Settled():
		return nil
	case key != nil && *key != part.Key:
		// Somebody found another purge key that fits the bundle's commitment. That takes 2^64
		// work and deletes only one bundle. The message is sent again under a new bundle ID.
		return pr.outbox.reseal(ctx, r)
	case part == r.Sealed:
		r.Devices[0].Got = true
	case r.File.Arrived:
		return nil
	default:
		r.File.Arrived = true
		// A reader can purge the file's bundle only after decrypting the message. So this
		// purge confirms both the message and the file.
		r.Devices[0].Got, r.Devices[0].File = true, true
	}
	t := pr.hist.Begin()
	pr.delivered(t, r)
	if err := pr.hist.Commit(ctx, t); err != nil {
		pr.undelivered.track(r.Msg, true) // ResumeOne finds the purge again
		return err
	}
	pr.screens.Changed(r)
	return nil
}

// Damaged encrypts a message again from its row (the stored copy) when the disk has damaged its
// bundle.
func (pr *progress) Damaged(ctx context.Context, ev chat.Damaged) error {
	r, err := pr.hist.FindOrNil(history.NameBundle, ev.ID[:])
	if err != nil || r == nil || !pr.replaceable(r) {
		return err
	}
	if b := r.Blob(); r.Sealed.ID != ev.ID && (b == nil || b.ID != ev.ID) {
		return nil
	}
	return pr.outbox.reseal(ctx, r)
}

// replaceable reports whether a message is still needed and may be encrypted once more. The
// limit of maxPast ends the attempts if a disk damages every copy.
func (pr *progress) replaceable(r *history.Record) bool {
	return pr.outbox.canReseal(r) && !r.Settled() && !r.SealedInVain() && !r.Unreceipted() && len(r.Past) < maxPast
}

// catchUp asks the mesh agent what happened to a message while the user was logged out, and
// updates the message's state.
func (pr *progress) catchUp(ctx context.Context, r *history.Record) error {
	if !r.Out || r.Synced || r.Gone || r.Sealed == nil || !r.Sealed.Taken {
		return nil
	}
	ex := pr.Cfg.Agent.Explain(ctx, r.Sealed.ID)
	if ex.Damaged && pr.replaceable(r) {
		return pr.outbox.reseal(ctx, r)
	}
	st := r.State
	switch {
	case ex.AtReader && pr.onlyRecipientReads(r) || pr.epochs.AtHome(r.Sealed.Epoch, ex.Carriers...):
		st = chat.StateAtNode
	case len(ex.Carriers) > 0:
		st = chat.StateCarried
	}
	if err := pr.raiseBy(ctx, r, st, ex.Carriers...); err != nil {
		return err
	}
	if !pr.outbox.purgeConfirms(r) {
		return nil
	}
	if ex.Purged && !r.Devices[0].Got {
		if err := pr.purgedRecord(ctx, r, r.Sealed.ID, nil); err != nil {
			return err
		}
	}
	if b := r.Blob(); b != nil && b.Taken && !r.File.Arrived && pr.Cfg.Agent.Explain(ctx, b.ID).Purged {
		return pr.purgedRecord(ctx, r, b.ID, nil)
	}
	return nil
}

// ResumeOne continues sending one message, and updates its state from the mesh agent.
func (pr *progress) ResumeOne(ctx context.Context, id chat.MessageID) {
	r, err := pr.hist.Get(id)
	if errors.Is(err, chat.ErrNotFound) {
		pr.undelivered.forget(id)
		return
	}
	if err == nil {
		err = pr.outbox.advance(ctx, r)
	}
	if err == nil {
		err = pr.catchUp(ctx, r)
	}
	if err != nil && !history.Quiet(err) {
		pr.Cfg.Log.Warn("chat: an outgoing message is delayed", "err", err)
	}
}

// ResumeUnsent continues sending the messages that could not be handed to the mesh agent earlier.
func (pr *progress) ResumeUnsent(ctx context.Context) {
	for id, unsent := range pr.undelivered.Ids {
		if pr.hist.Closed() || ctx.Err() != nil {
			return
		}
		if unsent {
			pr.ResumeOne(ctx, id)
		}
	}
}

// afterReceipt purges a message's bundles if all readers have it, and notifies the user's clients.
func (pr *progress) afterReceipt(ctx context.Context, r *history.Record) {
	if !r.Synced && !r.Sole && r.Sealed != nil && r.Settled() {
		pr.outbox.purgeBundles(ctx, r)
	}
	pr.screens.Changed(r)
}

// delivered adds r's updated receipts to t, and stops tracking r if all readers have it.
func (pr *progress) delivered(t *history.Tx, r *history.Record) {
	if r.State == chat.StateFailed && r.Fail == history.FailRevoked && r.AnyGot() {
		// The revocation overtook the receipt. A failed message would not follow the person to new keys.
		r.State, r.Fail = chat.StateQueued, ""
	}
	pr.hist.Change(t, r)
	if r.Settled() && !r.Synced {
		pr.undelivered.finish(t, r)
	}
}

// maxCarriers limits a row's list of the nodes that took a copy of the message.
const maxCarriers = 16

// Merged appends to the first list those nodes of the second list that it lacks, up to
// maxCarriers in total.
func Merged(list, more []identity.NodeID) []identity.NodeID {
	for _, id := range more {
		if len(list) < maxCarriers && !slices.Contains(list, id) {
			list = append(slices.Clip(list), id)
		}
	}
	return list
}
