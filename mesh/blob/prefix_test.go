package blob

import (
	"errors"
	"testing"
)

func TestOneProofProvesAPrefix(t *testing.T) {
	build := func(leaves int) *Builder {
		b := &Builder{length: uint64(leaves) * LeafSize}
		for i := range leaves {
			b.hashes = append(b.hashes, [HashSize]byte{byte(i), byte(i >> 8)})
		}
		return b
	}
	for leaves := GroupLeaves; leaves <= 13*GroupLeaves; leaves += GroupLeaves / 2 {
		root, tree := build(leaves).Finish()
		d := Descriptor{Root: root, Length: tree.Length()}
		for groups := 1; groups <= leaves/GroupLeaves; groups++ {
			prefix, last := build(groups*GroupLeaves), Proof(tree, groups-1)
			proof, err := prefix.ProvePrefix(d, last)
			for g := 0; g < groups && err == nil; g++ {
				err = proof(g).Verify(root, d.Length, g)
			}
			if err != nil {
				t.Fatalf("%d groups of %d leaves: %v", groups, leaves, err)
			}
			prefix.hashes[0][9]++
			if _, err := prefix.ProvePrefix(d, last); !errors.Is(err, ErrMismatch) {
				t.Fatalf("a false leaf in %d groups of %d leaves: %v", groups, leaves, err)
			}
		}
		for _, n := range []int{0, 1, 14 * GroupLeaves} {
			if _, err := build(n).ProvePrefix(d, Proof(tree, 0)); !errors.Is(err, ErrLength) {
				t.Fatalf("%d leaves of %d: %v", n, leaves, err)
			}
		}
	}
}
