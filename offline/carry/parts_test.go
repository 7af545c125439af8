package carry

import (
	"bytes"
	"errors"
	"testing"

	"outrider/mesh/blob"
)

// What the own node gives is not hashed on its way in, and cannot pass for good on its way out.
func TestCheckedLeavesAreVerifiedWhenRead(t *testing.T) {
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	leaves := [][]byte{bytes.Repeat([]byte{1}, blob.LeafSize), []byte("end")}
	var build blob.Builder
	must(errors.Join(build.AddLeaf(leaves[0]), build.AddLeaf(leaves[1])))
	root, hashes := build.Finish()
	d := blob.Descriptor{Root: root, Length: build.Length()}
	proof, err := blob.Proof(hashes, 0).MarshalBinary()
	must(err)

	dir := t.TempDir()
	m := open(t, dir)
	for range 2 { // the second time into a new file, for the first was deleted while open
		must(m.DropBlob(root))
		_, err = m.OpenBlob(t.Context(), d)
		must(err)
		if err := m.PutChecked(root, 0, leaves[0]); !errors.Is(err, ErrVerify) {
			t.Errorf("a leaf without its proof: %v", err)
		}
		must(m.PutProof(root, 0, proof))
		if err := m.PutChecked(root, 1, []byte("longer")); !errors.Is(err, ErrVerify) {
			t.Errorf("a leaf of another length: %v", err)
		}
		must(errors.Join(m.PutChecked(root, 0, leaves[0]), m.PutChecked(root, 1, []byte("odd")), m.Sync(root)))
	}
	must(m.closeFiles()) // pulled out

	m = open(t, dir)
	if got, err := m.AppendLeaf([]byte("head"), root, 0); err != nil || !bytes.Equal(got, append([]byte("head"), leaves[0]...)) {
		t.Errorf("the good leaf: %v", err)
	}
	if _, err := m.Leaf(root, 1); !errors.Is(err, ErrNotFound) {
		t.Errorf("the false leaf: %v", err)
	}
}
