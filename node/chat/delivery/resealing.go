package delivery

import (
	"context"
	"errors"
	"math"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// maxResealed limits how many messages one rekey request can cause to be resent.
const maxResealed = 500

// rekey answers a device that cannot decrypt this device's messages. It starts a new epoch (a
// new key) for the conversation and re-encrypts the messages that the device has not
// acknowledged.
func (ob *outbox) rekey(ctx context.Context, c identity.Conversation, device identity.DeviceID, n content.NeedRekey) error {
	// The offered prekeys are not trusted yet. Their signatures are checked when they are used.
	ob.epochs.Offered[device] = n.Prekeys
	if err := ob.epochs.Renew(c); err != nil {
		return err
	}
	old := make(map[envelope.EpochID]bool)
	for _, e := range n.Epochs {
		old[e] = true
	}
	for _, chain := range n.Missing {
		old[chain.Epoch] = true
	}
	again, err := ob.unacknowledged(c, device, old)
	if err != nil {
		return err
	}
	for _, r := range again {
		if err := ob.reseal(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// unacknowledged lists this device's messages in a conversation that the given device has not
// confirmed, oldest first. It lists only messages that were encrypted in one of the given
// epochs.
func (ob *outbox) unacknowledged(c identity.Conversation, device identity.DeviceID, inEpochs map[envelope.EpochID]bool) ([]*history.Record, error) {
	var out []*history.Record
	before := uint64(math.MaxUint64)
	for pages := 0; pages < 50 && len(out) < maxResealed; pages++ {
		rows, err := ob.Cfg.Store.Rows(ob.User, ob.hist.ConvOf(c), before, chat.MaxPage)
		if err != nil || len(rows) == 0 {
			return Reversed(out), err
		}
		for _, row := range rows {
			before = row.Order
			if r, err := ob.hist.Read(row); err == nil && r.Wanted(device, inEpochs) && ob.Elapsed() < r.Ends {
				out = append(out, r)
			}
		}
	}
	return Reversed(out), nil
}

// Reversed returns a reversed copy of a slice.
func Reversed[T any](in []T) []T {
	out := make([]T, len(in))
	for i, v := range in {
		out[len(in)-1-i] = v
	}
	return out
}

// maxPast is how many earlier encryptions a stored message remembers.
const maxPast = 8

// reseal re-encrypts a message in the current epoch and submits it. The old bundle is purged if
// it had a single reading device.
func (ob *outbox) reseal(ctx context.Context, r *history.Record) error {
	if r.Kind == chat.KindRoom && len(ob.addressees(r)) == 0 {
		return nil // no recipient is left, and the existing bundle may still arrive
	}
	old := *r.Sealed
	oldBlob := r.Blob()
	sole := r.Sole
	changes := r.File.IsChanges()
	r.Past = append([]history.SealedRecord{old}, r.Past[:min(len(r.Past), maxPast-1)]...)
	r.Sealed, r.Doubt = nil, nil
	t := ob.hist.Begin()
	t.Add(ob.hist.DropName(history.NameBundle, old.ID[:]))
	if r.File != nil && oldBlob != nil {
		r.File.Blob = nil
		t.Add(ob.hist.DropName(history.NameBundle, oldBlob.ID[:]))
	}
	r.State, r.Fail = chat.StateQueued, ""
	ob.hist.Change(t, r)
	t.Add(ob.undelivered.openOp(r, history.OpenUnsent))
	if err := ob.hist.Commit(ctx, t); err != nil {
		return err
	}
	ob.undelivered.track(r.Msg, true)
	if err := ob.advance(ctx, r); err != nil && !errors.Is(err, chat.ErrFull) {
		return err
	}
	if sole && r.Taken() {
		ob.PurgeOwn(ctx, old)
	}
	// The file's old bundle is also purged if it was a delta (changes to an earlier file),
	// because the whole file has replaced it.
	if (sole || changes) && r.Taken() && oldBlob != nil {
		ob.PurgeOwn(ctx, *oldBlob)
	}
	ob.screens.Changed(r)
	return nil
}

// canReseal reports whether r was encrypted by this device and is neither erased nor expired.
func (ob *outbox) canReseal(r *history.Record) bool {
	return r.Out && !r.Synced && !r.Gone && r.Sealed != nil && ob.Elapsed() < r.Ends
}

// rekeyAll is like rekey, but also covers remarks (edits, reactions and acknowledgements).
func (ob *outbox) rekeyAll(ctx context.Context, c identity.Conversation, device identity.DeviceID, n content.NeedRekey) error {
	if err := ob.rekey(ctx, c, device, n); err != nil {
		return err
	}
	again, err := ob.remarks.Lacking(c, device, n)
	for _, r := range again {
		if err := ob.reseal(ctx, r); err != nil {
			return err
		}
	}
	return err
}
