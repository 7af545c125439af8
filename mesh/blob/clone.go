package blob

import "slices"

// Clone returns a bitmap of its own with the same leaves.
func (b *Bitmap) Clone() *Bitmap {
	c := *b
	c.words = slices.Clone(b.words)
	return &c
}
