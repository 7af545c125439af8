package blob

import "slices"

// Clone returns an independent copy of b.
func (b *Bitmap) Clone() *Bitmap {
	c := *b
	c.words = slices.Clone(b.words)
	return &c
}
