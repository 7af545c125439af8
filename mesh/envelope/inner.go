package envelope

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"outrider/mesh/identity"
)

// A Type says what the body of an Inner is; package content has the types and
// their bodies. Unknown types are handed on as they are.
type Type uint64

// typeText is the one type whose bodies are packed: the length of another one
// would tell what is in it.
const typeText Type = 1

// A MessageHash is the first 8 bytes of the hash of what a message's sender
// signed. Messages name the ones they follow by it.
type MessageHash [8]byte

// A RevocationHead says up to where a sender knows the revocations: sequence
// number and the first bytes of the newest hash. Zero means none.
type RevocationHead struct {
	Sequence uint32
	Hash     [4]byte
}

// An Inner is what is inside a seal.
type Inner struct {
	Type    Type
	Sent    uint64        // hlc, milliseconds since 1970: with the device it names the content, and orders what the device sends
	Ahead   uint64        `json:",omitempty"` // milliseconds by which Sent is ahead of the sender's clock, because that stood ahead before
	Unsure  bool          `json:",omitempty"` // nothing but a battery vouched for the sender's clock
	TTL     time.Duration // from Sent; whole seconds, 0 for none
	Burn    time.Duration // from the first display; whole seconds, 0 for none
	Parents []MessageHash // newest messages of the conversation the sender knows
	Head    RevocationHead
	Body    []byte // see package content
	// FirstHops is the hop count with which the bundle left its author.
	FirstHops uint8 `json:",omitempty"`
	// Moment is where it stands in its conversation, in milliseconds: Written or later. 0 says nothing.
	Moment uint64 `json:",omitempty"`
	// Beside is what belongs to the body, and readers from before could not skip there.
	Beside []byte `json:",omitempty"`
}

// Written is when it was written by the sender's clock, milliseconds since 1970.
func (in Inner) Written() uint64 { return in.Sent - min(in.Ahead, in.Sent) }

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

// encode makes the fields of an Inner, packing a text if the sealed message
// gets smaller by it.
func (in Inner) encode(p Padding) ([]byte, error) {
	w := wireInner{Type: uint64(in.Type), Sent: in.Sent, Ahead: in.Ahead, Unsure: in.Unsure, TTL: uint64(in.TTL / time.Second), Burn: uint64(in.Burn / time.Second), Body: in.Body, Beside: in.Beside, Hops: uint64(in.FirstHops)}
	switch {
	case len(in.Body) > MaxBody:
		return nil, fmt.Errorf("envelope: seal: body of %d bytes, at most %d: %w", len(in.Body), MaxBody, ErrTooLarge)
	case len(in.Parents) > MaxParents:
		return nil, fmt.Errorf("envelope: seal: %d parents, at most %d: %w", len(in.Parents), MaxParents, ErrTooLarge)
	case in.TTL < 0 || in.Burn < 0 || w.TTL > maxSeconds || w.Burn > maxSeconds:
		return nil, fmt.Errorf("envelope: seal: time to live out of range: %w", ErrTooLarge)
	}
	if in.Moment != 0 {
		w.After = 1 + in.Moment - min(in.Written(), in.Moment)
	}
	for _, h := range in.Parents {
		w.Parents = append(w.Parents, h[:]...)
	}
	if in.Head != (RevocationHead{}) {
		w.Head = append(binary.BigEndian.AppendUint32(nil, in.Head.Sequence), in.Head.Hash[:]...)
	}
	if in.Type == typeText && len(in.Body) >= minPack {
		if packed := packBody(in.Body); len(in.Body) <= maxRatio*len(packed) && p.size(len(packed)+innerExtra) < p.size(len(in.Body)+innerExtra) {
			w.Body, w.Packing = packed, packZstd
		}
	}
	return identity.Marshal(w)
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
	if w.After != 0 {
		in.Moment = in.Written() + min(w.After-1, math.MaxUint64-in.Written())
	}
	for p := w.Parents; len(p) > 0; p = p[8:] {
		in.Parents = append(in.Parents, MessageHash(p[:8]))
	}
	if w.Head != nil {
		in.Head = RevocationHead{binary.BigEndian.Uint32(w.Head), [4]byte(w.Head[4:])}
	}
	return in, in.unpack(w.Packing)
}

func (in *Inner) unpack(packing uint64) (err error) {
	switch packing {
	case packNone:
	case packZstd:
		in.Body, err = unpackBody(in.Body)
	default:
		err = fmt.Errorf("envelope: body packed with dictionary %d: %w", packing-1, ErrUnsupported)
	}
	return err
}
