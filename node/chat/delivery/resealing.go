package delivery

import (
	"context"
	"errors"
	"slices"

	"outrider/mesh/envelope/content"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Reversed returns a reversed copy of a slice.
func Reversed[T any](in []T) []T {
	out := make([]T, len(in))
	for i, v := range in {
		out[len(in)-1-i] = v
	}
	return out
}

const (
	// maxSealings is how many earlier encryptions a stored message remembers. A recall has to name
	// them all, so readers can cause no more than that. With the back-off of repair, it takes
	// them longer than a message lives.
	maxSealings = content.MaxRecalls - 1
	// maxPast is after how many encryptions a damaged bundle is no longer replaced at once.
	maxPast = 8
)

// reseal re-encrypts a message in the current epoch and submits it. The old bundle is purged if
// it had a single reading device.
func (ob *outbox) reseal(ctx context.Context, r *history.Record) error {
	if to, _ := ob.recipients(r); len(to) == 0 {
		return nil // no recipient is left, and the existing bundle may still arrive
	}
	old := *r.Sealed
	oldBlob := r.Blob()
	sole := r.Sole
	changes := r.File.IsChanges()
	r.Past = append([]history.SealedRecord{old}, r.Past...)
	if len(r.Past) > maxSealings {
		r.Past = slices.Delete(r.Past, maxSealings-1, len(r.Past)-1) // most readers know it by the first
	}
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

// purgeBundles removes the current bundles of a message from the mesh.
func (ob *outbox) purgeBundles(ctx context.Context, r *history.Record) {
	for _, b := range []*history.SealedRecord{r.Sealed, r.Blob()} {
		if b != nil {
			ob.PurgeOwn(ctx, *b)
		}
	}
}

// canReseal reports whether r was encrypted by this device and is neither erased nor expired.
func (ob *outbox) canReseal(r *history.Record) bool {
	return r.Out && !r.Synced && !r.Gone && r.Sealed != nil && ob.Elapsed() < r.Ends
}
