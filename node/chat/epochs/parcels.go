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

// Members write in an epoch as soon as they hold it, so a start that has reached some must
// reach all. Its bundles are stored first, and handed over until the agent has every one.

// A parcel is a bundle, and the nodes of its readers.
type parcel struct {
	Bundle []byte            `cbor:"1,keyasint"`
	To     []identity.NodeID `cbor:"2,keyasint,omitempty"`
}

// recParcels is how many parcels are stored, once all of them are.
const recParcels = "parcels"

func (ep *Epochs) storeParcels(ctx context.Context, parcels []parcel) error {
	t := ep.hist.Begin()
	for i, p := range parcels {
		t.AddErr(ep.hist.SealValue(ep.parcelKey(i), p))
	}
	ep.recs.Set(t, recParcels, len(parcels))
	return ep.hist.CommitRows(ctx, t)
}

// parcelKey is used again by each start, which so replaces what a crash has left of another.
func (ep *Epochs) parcelKey(i int) string {
	return ep.hist.Key(history.KindParcel, binary.BigEndian.AppendUint16(nil, uint16(i)))
}

// HandOver gives the agent the bundles of a start that it may not have.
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
			continue // the disk has lost it: as if the mesh had
		}
		b, err := bundle.Parse(p.Bundle)
		if err == nil && b.Header.Flags&bundle.FlagArchive != 0 {
			e, _ := ep.EpochOf(b.Header.Tag)
			err = ep.keepForArchive(ctx, e, b, nil)
		}
		if err == nil {
			err = ep.Cfg.Agent.Submit(ctx, b, p.To)
		}
		if err != nil {
			return fmt.Errorf("chat: hand over: %w", err)
		}
	}
	return ep.hist.CommitRows(ctx, t)
}

// ResumeStart is HandOver for after a crash, or a full node.
func (ep *Epochs) ResumeStart(ctx context.Context) {
	if err := ep.HandOver(ctx); err != nil && !history.Quiet(err) {
		ep.Cfg.Log.Warn("chat: the start of an epoch is delayed", "err", err)
	}
}
