package blob

import (
	"fmt"
	"slices"
)

// ProvePrefix checks that the leaves added so far are the first whole groups of a blob, given
// the proof of the last of those groups. It returns a function that proves any of them.
func (b *Builder) ProvePrefix(d Descriptor, last GroupProof) (proof func(group int) GroupProof, err error) {
	if b.length == 0 || b.length%(GroupLeaves*LeafSize) != 0 || b.length > d.Length {
		return nil, fmt.Errorf("blob: a prefix of %d bytes of %d: %w", b.length, d.Length, ErrLength)
	}
	var level [][HashSize]byte
	for group := range slices.Chunk(b.hashes, GroupLeaves) {
		level = append(level, fold(group))
	}
	if err := last.Verify(d.Root, d.Length, len(level)-1); err != nil {
		return nil, err
	}
	// The uncles to the right of the last group stand for all that follows the prefix.
	h, uncles := Hashes{length: d.Length, leaves: b.hashes}, last.Uncles
	for width := d.Geometry().Groups(); width > 1; width = (width + 1) / 2 {
		if sibling := (len(level) - 1) ^ 1; sibling < width {
			if sibling == len(level) {
				level = append(level, uncles[0])
			}
			uncles = uncles[1:]
		}
		h.levels = append(h.levels, level)
		level = pairUp(level)
	}
	if NewRoot(d.Length, level[0]) != d.Root {
		return nil, fmt.Errorf("blob: verify prefix: %w", ErrMismatch)
	}
	return func(group int) GroupProof { return Proof(h, group) }, nil
}
