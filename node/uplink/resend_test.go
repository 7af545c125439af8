package uplink

import (
	"context"
	"testing"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/offline/coresync"
)

// deletingCore stores every bundle, and has a file's only chunk until holders is cleared.
type deletingCore struct {
	coreEdge
	holders []coresync.Holding
}

func (*deletingCore) Put(context.Context, coresync.Item) (coresync.Fate, error) {
	return coresync.Stored, nil
}

func (c *deletingCore) Have(context.Context, blob.Descriptor) ([]coresync.Holding, error) {
	return c.holders, nil
}

func TestFileSentAgainAfterTheCoreDeletedIt(t *testing.T) {
	ledger, err := coresync.OpenLedger(t.TempDir(), [16]byte{1})
	if err != nil {
		t.Fatal(err)
	}
	defer ledger.Close()
	core, d := &deletingCore{holders: []coresync.Holding{{Own: true, Chunks: []int{0}}}}, blob.Descriptor{Root: blob.Root{1}, Length: 100}
	s := newCoreStore(t.Context(), core, ledger, func([]bundle.ID) {}, noDownloads())
	if _, err := s.OpenBlob(t.Context(), d); err != nil {
		t.Fatal(err)
	}
	b := bundle.Bundle{Header: bundle.Header{Kind: bundle.KindBlob}}
	b.Payload, _ = d.MarshalBinary()
	for _, deleted := range []bool{false, true} {
		if err := s.putting(coresync.Item{Bundle: &b}, b.ID())(); err != nil || s.left.Load() != deleted {
			t.Errorf("deleted %v: uploading again %v, %v", deleted, s.left.Load(), err)
		}
		core.holders = nil
	}
}
