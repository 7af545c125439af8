package routing

import (
	"encoding/binary"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/reconcile"
)

// A routing hint tells bridges which channels have no reader of a bundle behind them. It names each
// such channel by a witness: a node that is on it, and on no channel that the bundle needs.

// A Witness is the first four bytes of a NodeID.
type Witness = [4]byte

// token hides a witness from whoever lacks the network's salt, and differs between bundles.
func token(salt reconcile.Salt, h bundle.Header, w Witness) []byte {
	return binary.BigEndian.AppendUint32(nil, uint32(salt.Hash(slices.Concat(h.Commitment[:], w[:]))))
}

// Hint encodes witnesses for the hop part of a bundle.
func Hint(salt reconcile.Salt, h bundle.Header, witnesses []Witness) (hint []byte) {
	for _, w := range witnesses {
		hint = append(hint, token(salt, h, w)...)
	}
	return hint
}

// Names reports whether a hint names a witness.
func Names(hint []byte, salt reconcile.Salt, h bundle.Header, w Witness) bool {
	want := token(salt, h, w)
	for got := range slices.Chunk(hint, len(want)) {
		if slices.Equal(got, want) {
			return true
		}
	}
	return false
}

// TakesHint reports whether bridges may delay a bundle. Urgent messages and control objects cross
// every channel, so that a wrong hint cannot hold them up.
func TakesHint(h bundle.Header) bool {
	return h.Kind != bundle.KindControl && h.Precedence < bundle.Immediate
}
