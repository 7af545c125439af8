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

// The frames of a crossing.
const (
	frameHello  = iota + 1 // Data: the agreement's sum
	framePing              //
	frameWords             // IDs: words that the sender has for the other side
	frameMail              // IDs: bundles that it has
	frameHolds             // IDs: bundles of the other side that it holds
	frameWant              // IDs
	frameGot               // IDs: durable here, or of no use
	frameWord              // Data
	frameBundle            // Data
	framePurge             // Data: a purge record
	frameAsk               // Root, Place: a group, Leaves: a bit for each that is lacking
	frameProof             // Root, Place: a group, Data
	frameLeaf              // Root, Place: a leaf, Data
	frameDone              // an ask has been answered as far as it can be
	frameMore              // Root: more of it is here now
)

const (
	maxFrame = 96 << 10
	maxIDs   = 512
)

// A frame goes as CBOR behind its length in 4 bytes. Unknown kinds and keys are skipped.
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
