package uplink

import (
	"context"
	"slices"
	"testing"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/offline/coresync"
)

// deletingCore stores every bundle, and has the chunks that holders names.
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

func (c *deletingCore) Verify(ctx context.Context, d blob.Descriptor) ([]coresync.Holding, error) {
	return c.Have(ctx, d)
}

func TestFileSentAgainAfterTheCoreDeletedIt(t *testing.T) {
	own := func(chunks ...int) coresync.Holding { return coresync.Holding{Own: true, Chunks: chunks} }
	others := coresync.Holding{Chunks: []int{0, 1, 2}}
	for name, c := range map[string]struct {
		before, after []coresync.Holding
		lacks, want   []int // lacks: at the node, when the file is opened
	}{
		"still there":                {before: []coresync.Holding{own(0, 1, 2)}, after: []coresync.Holding{own(0, 1, 2)}},
		"deleted":                    {before: []coresync.Holding{own(0, 1, 2)}, want: []int{0, 1, 2}},
		"deleted while on its way":   {before: []coresync.Holding{own(0, 1)}, after: []coresync.Holding{own(0)}, want: []int{1}},
		"claimed by another node":    {before: []coresync.Holding{own(0)}, after: []coresync.Holding{others}, want: []int{0}},
		"downloaded and still there": {before: []coresync.Holding{others}, after: []coresync.Holding{others}, lacks: []int{0, 1, 2}},
		"downloaded and deleted":     {before: []coresync.Holding{others}, lacks: []int{0, 1, 2}, want: []int{0, 1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			ledger, err := coresync.OpenLedger(t.TempDir(), [16]byte{1})
			if err != nil {
				t.Fatal(err)
			}
			defer ledger.Close()
			core, d := &deletingCore{holders: c.before}, blob.Descriptor{Root: blob.Root{1}, Length: 3 * blob.GroupLeaves * blob.LeafSize}
			down := newDownloads(nil, func(blob.Root) ([]int, bool) { return c.lacks, true }, nil)
			s := newCoreStore(t.Context(), core, ledger, func([]bundle.ID) {}, down)
			r := newRepairer(&unitStore{coreStore: s}, nil, nil, nil)
			s.uploaded = r.sentAgain
			if _, err := s.OpenBlob(t.Context(), d); err != nil {
				t.Fatal(err)
			}
			core.holders, c.lacks = c.after, nil
			b := bundle.Bundle{Header: bundle.Header{Kind: bundle.KindBlob}}
			b.Payload, _ = d.MarshalBinary()
			for range 2 { // the second must not queue the chunks again
				if err := s.prepareUpload(coresync.Item{Bundle: &b}, b.ID())(); err != nil {
					t.Fatal(err)
				}
			}
			var got []int
			for len(r.files) > 0 {
				got = append(got, (<-r.files).groups...)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("chunks to upload again = %v, want %v", got, c.want)
			}
		})
	}
}
