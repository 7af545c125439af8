package bundle

import (
	"slices"

	"github.com/fxamacker/cbor/v2"
)

// MaxHint is the longest routing hint, in bytes.
const MaxHint = 32

// Hint returns the routing hint, the fourth field of the hop part. It is nil if that is absent or
// not a byte string. Earlier releases pass it on unchanged. PROTOCOL.md, section 3b, gives its meaning.
func (h Hop) Hint() (hint []byte) {
	if len(h.extra) == 0 || h.extra[0][0]&0xe0 != cborBytes || decMode.Unmarshal(h.extra[0], &hint) != nil {
		return nil
	}
	return hint
}

// WithHint returns h with another routing hint, which is cut to MaxHint bytes. An empty one removes
// it. A hop part with other fields of a later version is returned unchanged.
func (h Hop) WithHint(hint []byte) Hop {
	if len(h.extra) > 1 || len(h.extra) == 1 && h.Hint() == nil {
		return h
	}
	h.extra = []cbor.RawMessage{}
	hint = hint[:min(len(hint), MaxHint)]
	if len(hint) > 0 {
		head := appendUint(nil, uint32(len(hint)))
		head[0] |= cborBytes
		h.extra = append(h.extra, slices.Concat(head, hint))
	}
	return h
}
