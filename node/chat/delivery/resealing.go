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

// maxResealed bounds what one request to rekey can make us send again.
const maxResealed = 500

// rekey starts a new epoch with the next message and seals what the device
// has not acknowledged again.
func (ob *outbox) rekey(ctx context.Context, c identity.Conversation, device identity.DeviceID, n content.NeedRekey) error {
	ob.epochs.Offered[device] = n.Prekeys // not believed: their signatures are checked when they are used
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

// unacknowledged lists our messages in a conversation that a device has not confirmed
// and that were sealed in one of the epochs, oldest first.
func (ob *outbox) unacknowledged(c identity.Conversation, device identity.DeviceID, in map[envelope.EpochID]bool) ([]*history.Record, error) {
	var out []*history.Record
	before := uint64(math.MaxUint64)
	for pages := 0; pages < 50 && len(out) < maxResealed; pages++ {
		rows, err := ob.Cfg.Store.Rows(ob.User, ob.hist.ConvOf(c), before, chat.MaxPage)
		if err != nil || len(rows) == 0 {
			return Reversed(out), err
		}
		for _, row := range rows {
			before = row.Order
			if r, err := ob.hist.Read(row); err == nil && r.Wanted(device, in) && ob.Elapsed() < r.Ends {
				out = append(out, r)
			}
		}
	}
	return Reversed(out), nil
}

func Reversed[T any](in []T) []T {
	out := make([]T, len(in))
	for i, v := range in {
		out[len(in)-1-i] = v
	}
	return out
}

// maxPast is how many sealings of a message are remembered.
const maxPast = 8

// reseal seals a message anew, in the epoch of now. A bundle that only the
// asking device could read is withdrawn.
func (ob *outbox) reseal(ctx context.Context, r *history.Record) error {
	if r.Kind == chat.KindRoom && len(ob.addressees(r)) == 0 {
		return nil // nobody is left to seal it for, and the sealing there is may still arrive
	}
	old, oldBlob, sole, changes := *r.Sealed, r.Blob(), r.Sole, r.File.IsChanges()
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
	if (sole || changes) && r.Taken() && oldBlob != nil { // the whole has taken the place of changes
		ob.PurgeOwn(ctx, *oldBlob)
	}
	ob.screens.Changed(r)
	return nil
}

// canGive tells whether a message of ours can still be sealed again.
func (ob *outbox) canGive(r *history.Record) bool {
	return r.Out && !r.Synced && !r.Gone && r.Sealed != nil && ob.Elapsed() < r.Ends
}

// rekeyAll is rekey for messages and remarks.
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
