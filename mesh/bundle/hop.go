package bundle

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/fxamacker/cbor/v2"
)

// A Hop is the part of a bundle that each node rewrites. Nothing in it is
// authenticated beyond the link it came over, so nothing in it may cause a
// loss: see decisions on age in mesh/DESIGN.md.
type Hop struct {
	Age    uint32 // seconds since the bundle was made, by the clocks that ran
	Count  uint8  // links crossed, saturating
	Budget uint8  // replicas this copy may still make, at most MaxBudget

	extra []cbor.RawMessage // fields of later versions, kept byte for byte
}

// AgeDuration returns the age as a duration.
func (h Hop) AgeDuration() time.Duration { return time.Duration(h.Age) * time.Second }

// Older returns h after d more at this node, saturating.
func (h Hop) Older(d time.Duration) Hop {
	h.Age = uint32(min(uint64(h.Age)+uint64(max(d, 0)/time.Second), math.MaxUint32))
	return h
}

// Next returns h as it goes over a link with the given budget.
func (h Hop) Next(budget uint8) Hop {
	if h.Count < math.MaxUint8 {
		h.Count++
	}
	h.Budget = min(budget, MaxBudget)
	return h
}

// Append appends the CBOR array to dst.
func (h Hop) Append(dst []byte) []byte {
	dst = append(dst, cborArray+3+byte(len(h.extra))) // ParseHop accepts 16 fields at most
	dst = appendUint(appendUint(appendUint(dst, h.Age), uint32(h.Count)), uint32(h.Budget))
	for _, e := range h.extra {
		dst = append(dst, e...)
	}
	return dst
}

// Every transfer writes and reads a hop part, so its three integers are coded without
// reflection (RFC 8949, section 3).
const (
	cborUint8 = 24   // then one byte; the next three values announce 2, 4 and 8
	cborBytes = 0x40 // plus the length, coded as an integer is
	cborArray = 0x80 // plus the number of fields, below 24
)

func appendUint(dst []byte, v uint32) []byte {
	switch {
	case v < cborUint8:
		return append(dst, byte(v))
	case v <= math.MaxUint8:
		return append(dst, cborUint8, byte(v))
	case v <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(dst, cborUint8+1), uint16(v))
	}
	return binary.BigEndian.AppendUint32(append(dst, cborUint8+2), v)
}

func cutUint(raw []byte) (v uint64, rest []byte, ok bool) {
	if len(raw) == 0 || raw[0] > cborUint8+3 {
		return 0, nil, false
	}
	if raw[0] < cborUint8 {
		return uint64(raw[0]), raw[1:], true
	}
	end := 1 + 1<<(raw[0]-cborUint8)
	if len(raw) < end {
		return 0, nil, false
	}
	for _, b := range raw[1:end] {
		v = v<<8 | uint64(b)
	}
	return v, raw[end:], true
}

// ParseHop reads a hop part. A budget above MaxBudget is read as MaxBudget, an
// age or count beyond its range as the largest value.
func ParseHop(raw []byte) (Hop, error) {
	if len(raw) > MaxHop {
		return Hop{}, fmt.Errorf("bundle: parse hop part: %d bytes exceed %d: %w", len(raw), MaxHop, ErrMalformed)
	}
	known, extra, err := splitHop(raw)
	if err != nil {
		return Hop{}, err
	}
	var v [3]uint64
	for i := range v {
		var ok bool
		if v[i], known, ok = cutUint(known); !ok {
			return Hop{}, fmt.Errorf("bundle: parse hop part: field %d is not an unsigned integer: %w", i, ErrMalformed)
		}
	}
	if len(known) > 0 {
		return Hop{}, fmt.Errorf("bundle: parse hop part: %d bytes after its end: %w", len(known), ErrMalformed)
	}
	return Hop{
		Age: uint32(min(v[0], math.MaxUint32)), Count: uint8(min(v[1], math.MaxUint8)), Budget: uint8(min(v[2], MaxBudget)),
		extra: extra,
	}, nil
}

// splitHop returns the bytes of the first three fields, and the fields of later versions.
func splitHop(raw []byte) (known []byte, extra []cbor.RawMessage, err error) {
	if len(raw) > 0 && raw[0] == cborArray+3 {
		return raw[1:], []cbor.RawMessage{}, nil
	}
	var fields []cbor.RawMessage
	if err := decMode.Unmarshal(raw, &fields); err != nil {
		return nil, nil, fmt.Errorf("bundle: parse hop part: %v: %w", err, ErrMalformed)
	}
	if len(fields) < 3 {
		return nil, nil, fmt.Errorf("bundle: parse hop part: %d fields, want at least 3: %w", len(fields), ErrMalformed)
	}
	return slices.Concat(fields[:3]...), fields[3:], nil
}
