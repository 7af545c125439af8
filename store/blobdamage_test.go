package store_test

import (
	"slices"
	"testing"

	"outrider/mesh/blob"
	"outrider/store"
	"outrider/store/keep"
	"outrider/store/storetest"
)

func TestBlobDamageIsReportedOnce(t *testing.T) {
	disk, dir := storetest.NewDisk(), t.TempDir()
	shelf := keep.NewShelf(dir, dir)
	b := openBlobs(t, disk, store.Options{})
	s := newSample(t, 1, 2*blob.GroupLeaves*blob.LeafSize)
	must(t, b.Create(s.Descriptor))
	for i := range s.leaves {
		must(t, s.putLeaf(b, i))
	}
	must(t, store.CloseBlobs(b))
	name := "/blobs/" + s.Root.String()[:2] + "/" + s.Root.String()
	disk.Damage(name+".leaves", 3*blob.LeafSize+7)
	disk.Damage(name+".proofs", (2+3)*512+100) // of the second group

	b = openBlobs(t, disk, store.Options{Shelf: shelf})
	var reported [][2]int
	b.OnDamage(func(_ blob.Root, first, end int) { reported = append(reported, [2]int{first, end}) })
	for _, want := range []error{store.ErrCorrupt, store.ErrNotFound} {
		_, err := b.ReadLeaf(s.Root, 3)
		wantErr(t, err, want)
		_, err = b.GroupProof(s.Root, 1)
		wantErr(t, err, want)
	}
	if want := [][2]int{{3, 4}, {32, 64}}; !slices.Equal(reported, want) {
		t.Errorf("reported leaves = %v, want %v", reported, want)
	}
	if got, want := b.Bytes(), uint64(31*blob.LeafSize); got != want {
		t.Errorf("bytes counted = %d, want %d", got, want)
	}
	if got := shelf.Notes(); len(got) != 1 {
		t.Errorf("notes = %+v, want one for the blob", got)
	}
	must(t, store.CloseBlobs(b))
}
