package envelope

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"outrider/mesh/identity"
)

// typeText is the one type whose bodies are packed: the length of another one
// would tell what is in it.
const typeText Type = 1

// Times that Inner can carry, in seconds.
const maxSeconds = 1<<32 - 1

// Packings of a body. Numbers from 2 on are zstd with the frozen dictionary
// of number minus one; there is none yet.
const (
	packNone = 0
	packZstd = 1
)

// wireInner is the CBOR form: a map, keys as given, absent when zero.
type wireInner struct {
	Type    uint64 `cbor:"1,keyasint"`
	Sent    uint64 `cbor:"2,keyasint"`
	TTL     uint64 `cbor:"3,keyasint,omitempty"`
	Burn    uint64 `cbor:"4,keyasint,omitempty"`
	Parents []byte `cbor:"5,keyasint,omitempty"`
	Head    []byte `cbor:"6,keyasint,omitempty"`
	Body    []byte `cbor:"7,keyasint,omitempty"`
	Packing uint64 `cbor:"8,keyasint,omitempty"`
	Ahead   uint64 `cbor:"9,keyasint,omitempty"`
	Unsure  bool   `cbor:"10,keyasint,omitempty"`
	Hops    uint64 `cbor:"11,keyasint,omitempty"`
	After   uint64 `cbor:"12,keyasint,omitempty"` // 1 + Moment - Written
	Beside  []byte `cbor:"13,keyasint,omitempty"`
}

// encodeInner makes the fields of an Inner, packing a text if the sealed message
// gets smaller by it.
func encodeInner(in Inner, p Padding) ([]byte, error) {
	w := wireInner{Type: uint64(in.Type), Sent: in.Sent, Ahead: in.Ahead, Unsure: in.Unsure, TTL: uint64(in.TTL / time.Second), Burn: uint64(in.Burn / time.Second), Body: in.Body, Beside: in.Beside, Hops: uint64(in.FirstHops)}
	switch {
	case len(in.Body) > MaxBody:
		return nil, fmt.Errorf("envelope: seal: body of %d bytes, at most %d: %w", len(in.Body), MaxBody, ErrTooLarge)
	case len(in.Parents) > MaxParents:
		return nil, fmt.Errorf("envelope: seal: %d parents, at most %d: %w", len(in.Parents), MaxParents, ErrTooLarge)
	case in.TTL < 0 || in.Burn < 0 || w.TTL > maxSeconds || w.Burn > maxSeconds:
		return nil, fmt.Errorf("envelope: seal: time to live out of range: %w", ErrTooLarge)
	}
	w.After = afterOf(in)
	for _, h := range in.Parents {
		w.Parents = append(w.Parents, h[:]...)
	}
	if in.Head != (RevocationHead{}) {
		w.Head = append(binary.BigEndian.AppendUint32(nil, in.Head.Sequence), in.Head.Hash[:]...)
	}
	if in.Type == typeText && len(in.Body) >= minPack {
		if packed := packBody(in.Body); len(in.Body) <= maxRatio*len(packed) && paddedSize(p, len(packed)+innerExtra) < paddedSize(p, len(in.Body)+innerExtra) {
			w.Body, w.Packing = packed, packZstd
		}
	}
	return identity.Marshal(w)
}

// afterOf is how the moment of a message travels, and momentOf undoes it.
func afterOf(in Inner) uint64 {
	if in.Moment == 0 {
		return 0
	}
	return 1 + in.Moment - min(in.Written(), in.Moment)
}

func momentOf(in Inner, after uint64) uint64 {
	if after == 0 {
		return 0
	}
	return in.Written() + min(after-1, math.MaxUint64-in.Written())
}

// innerExtra is about what stands around a body in a plaintext.
const innerExtra = 2 + sigSize + 32

func parseInner(fields []byte) (Inner, error) {
	var w wireInner
	if err := identity.UnmarshalOpen(fields, &w); err != nil {
		return Inner{}, malformed("inner message")
	}
	if w.TTL > maxSeconds || w.Burn > maxSeconds || len(w.Parents)%8 != 0 || len(w.Parents)/8 > MaxParents ||
		w.Head != nil && len(w.Head) != 8 || len(w.Body) > MaxBody {
		return Inner{}, malformed("inner message: a field is out of bounds")
	}
	in := Inner{
		Type: Type(w.Type), Sent: w.Sent, Ahead: w.Ahead, Unsure: w.Unsure, Body: w.Body, Beside: w.Beside,
		TTL: time.Duration(w.TTL) * time.Second, Burn: time.Duration(w.Burn) * time.Second, FirstHops: uint8(min(w.Hops, math.MaxUint8)),
	}
	in.Moment = momentOf(in, w.After)
	for p := w.Parents; len(p) > 0; p = p[8:] {
		in.Parents = append(in.Parents, MessageHash(p[:8]))
	}
	if w.Head != nil {
		in.Head = RevocationHead{Sequence: binary.BigEndian.Uint32(w.Head), Hash: [4]byte(w.Head[4:])}
	}
	return in, unpackInner(&in, w.Packing)
}

func unpackInner(in *Inner, packing uint64) (err error) {
	switch packing {
	case packNone:
	case packZstd:
		in.Body, err = unpackBody(in.Body)
	default:
		err = fmt.Errorf("envelope: body packed with dictionary %d: %w", packing-1, ErrUnsupported)
	}
	return err
}
