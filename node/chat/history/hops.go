package history

import (
	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// Each node that forwards a bundle increments its hop count. If counts started at zero, the
// first neighbour could tell who wrote the bundle. So a count starts at a secret offset. The
// offset is the same for all bundles with one tag (address), because otherwise the minimum over
// many bundles would reveal it. The offset travels inside the encrypted message, and the reader
// subtracts it.

// MaxFirstHops is the highest initial hop count.
const MaxFirstHops = 3

// FirstHops returns the initial hop count of this user's bundles to a tag.
func (h *History) FirstHops(t identity.Tag) uint8 {
	n := h.Name(nameHops, t[:])
	return n[0] % (MaxFirstHops + 1)
}

// HopsOf is how many links a message has crossed.
func HopsOf(b bundle.Bundle, in envelope.Inner) int {
	return max(0, int(b.Hop.Count)-int(in.FirstHops))
}
