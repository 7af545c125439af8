package border

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// The kinds of frame between federation gateways, with the fields that each uses. A statement
// is a signed record about users or the agreement, and a bundle is an encrypted message. A blob
// is an encrypted file; it is identified by its Root hash and transferred in groups of chunks,
// called leaves.
const (
	frameHello  = iota + 1 // Data: the agreement's hash; Place: how many frameAsk the sender accepts at once, where 0 means one
	framePing              // no fields
	frameWords             // IDs: statements that the sender offers
	frameMail              // IDs: bundles that the sender offers
	frameHolds             // IDs: bundles that came from the receiver's network and that the sender still holds
	frameWant              // IDs: items to be sent
	frameGot               // IDs: items that the sender has stored durably, or does not need
	frameWord              // Data: a statement
	frameBundle            // Data: a bundle
	framePurge             // Data: a purge record, which deletes a bundle from all nodes
	frameAsk               // requests leaves. Root; Place: the group's index; Leaves: a bit for each missing leaf
	frameProof             // Root; Place: the group's index; Data: the group's Merkle proof
	frameLeaf              // Root; Place: the leaf's index; Data: the leaf
	frameDone              // a frameAsk has been answered as far as possible
	frameMore              // Root: more of this blob is available now
)

const (
	maxFrame = 96 << 10
	maxIDs   = 512
)

// A frame is encoded as CBOR, preceded by its length in 4 bytes. Unknown kinds and keys are skipped.
type frame struct {
	Kind   uint8  `cbor:"1,keyasint"`
	IDs    []byte `cbor:"2,keyasint,omitempty"`
	Data   []byte `cbor:"3,keyasint,omitempty"`
	Root   []byte `cbor:"4,keyasint,omitempty"`
	Place  uint32 `cbor:"5,keyasint,omitempty"`
	Leaves uint32 `cbor:"6,keyasint,omitempty"`
}

var errFrame = errors.New("the other federation gateway violated the protocol")

func (f frame) writeTo(w io.Writer) (int, error) {
	raw, err := identity.Marshal(f)
	if err != nil {
		return 0, err
	}
	return w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(raw))), raw...))
}

func readFrame(r io.Reader) (f frame, size int, err error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return f, 0, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > maxFrame {
		return f, 0, fmt.Errorf("a frame of %d bytes: %w", n, errFrame)
	}
	raw := make([]byte, n)
	if _, err := io.ReadFull(r, raw); err != nil {
		return f, 0, err
	}
	if identity.UnmarshalOpen(raw, &f) != nil || len(f.IDs)%len(bundle.ID{}) != 0 || len(f.IDs) > maxIDs*len(bundle.ID{}) ||
		len(f.Root) != 0 && len(f.Root) != len(blob.Root{}) || f.Place >= 1<<31 {
		return frame{}, 0, errFrame
	}
	return f, len(head) + len(raw), nil
}

func (f frame) ids() (ids []bundle.ID) {
	for rest := f.IDs; len(rest) > 0; rest = rest[len(bundle.ID{}):] {
		ids = append(ids, bundle.ID(rest))
	}
	return ids
}

func (f frame) root() (r blob.Root) {
	copy(r[:], f.Root)
	return r
}

func withIDs(kind uint8, ids ...bundle.ID) frame {
	f := frame{Kind: kind}
	for _, id := range ids {
		f.IDs = append(f.IDs, id[:]...)
	}
	return f
}
