package epochs

import (
	"context"
	"encoding/binary"
	"fmt"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// An epoch (the period of one conversation key) is started by bundles that carry its key.
// Members write in an epoch as soon as they hold the key, so a key that has reached some
// members must reach all. The bundles that start a large room's epoch are therefore stored
// first, and submitted until the mesh agent has accepted every one.

// A parcel is one such stored bundle, with the nodes of its readers.
type parcel struct {
	Bundle []byte            `cbor:"1,keyasint"`
	To     []identity.NodeID `cbor:"2,keyasint,omitempty"`
}

// recParcels is the record of the number of stored parcels. It is written last.
const recParcels = "parcels"

func (ep *Epochs) storeParcels(ctx context.Context, parcels []parcel) error {
	t := ep.hist.Begin()
	for i, p := range parcels {
		t.AddErr(ep.hist.SealValue(ep.parcelKey(i), p))
	}
	ep.recs.Set(t, recParcels, len(parcels))
	return ep.hist.CommitRows(ctx, t)
}

// parcelKey returns the store key of parcel i. Every epoch start uses the same keys, and so
// overwrites any parcels left by a crash.
func (ep *Epochs) parcelKey(i int) string {
	return ep.hist.Key(history.KindParcel, binary.BigEndian.AppendUint16(nil, uint16(i)))
}

// HandOver submits the stored parcels, if there are any, and then deletes them.
func (ep *Epochs) HandOver(ctx context.Context) error {
	var n int
	if !ep.recs.Read(recParcels, &n) {
		return nil
	}
	t := ep.hist.Begin()
	ep.recs.Set(t, recParcels, nil)
	for i := range n {
		t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: ep.parcelKey(i)})
		var p parcel
		if ep.hist.GetValue(ep.parcelKey(i), &p) != nil {
			// The parcel was lost on disk. Its readers recover as if the mesh had lost the bundle.
			continue
		}
		b, err := bundle.Parse(p.Bundle)
		if err == nil && b.Header.Flags&bundle.FlagArchive != 0 {
			e, _ := ep.EpochOf(b.Header.Tag)
			err = ep.KeepForArchive(ctx, e, b, nil)
		}
		if err == nil {
			err = ep.hist.Writer.Submit(ctx, b, p.To)
		}
		if err != nil {
			return fmt.Errorf("chat: hand over: %w", err)
		}
	}
	return ep.hist.CommitRows(ctx, t)
}

// ResumeStart retries HandOver after a crash or a full store, and logs a failure.
func (ep *Epochs) ResumeStart(ctx context.Context) {
	if err := ep.HandOver(ctx); err != nil && !history.Quiet(err) {
		ep.Cfg.Log.Warn("chat: the start of an epoch is delayed", "err", err)
	}
}
