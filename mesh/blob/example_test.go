package blob_test

import (
	"bytes"
	"fmt"
	"slices"

	"outrider/mesh/blob"
)

// A relay that knows only a file's Merkle root and length verifies single chunks.
func Example() {
	file := bytes.Repeat([]byte("ciphertext"), 5000)
	chunks := slices.Collect(slices.Chunk(file, blob.LeafSize))

	var tree blob.Builder
	for _, chunk := range chunks {
		panicOn(tree.AddLeaf(chunk))
	}
	root, hashes := tree.Finish()

	// One proof covers a group of 32 chunks.
	const group = 0
	proof := blob.Proof(hashes, group)
	panicOn(proof.Verify(root, uint64(len(file)), group))

	fmt.Println("intact chunk accepted:", proof.CheckLeaf(2, chunks[2]) == nil)
	chunks[2][0] ^= 1
	fmt.Println("corrupt chunk accepted:", proof.CheckLeaf(2, chunks[2]) == nil)
	// Output:
	// intact chunk accepted: true
	// corrupt chunk accepted: false
}

func panicOn(err error) {
	if err != nil {
		panic(err)
	}
}
