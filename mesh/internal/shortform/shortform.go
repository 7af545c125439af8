// Package shortform compresses a bundle's header and hop part for packet radios. It keeps no
// context between bundles, and restores the same bytes, so a bundle has one id on all links.
//
// mesh/BROADCAST.md has the format.
package shortform

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"time"

	"outrider/mesh/bundle"
)

const (
	verbatim  = 0    // in place of the lifetime: the header follows as it is
	cborArray = 0x80 // a hop part from this byte on is not compressed
	hasSerial = 0x80
)

var errMalformed = errors.New("shortform: malformed bundle")

// Hop returns the short form of a hop part.
func Hop(h bundle.Hop) []byte {
	if raw := h.Append(nil); h.Count >= cborArray || !bytes.Equal(raw, bundle.Hop{Age: h.Age, Count: h.Count}.Append(nil)) {
		return raw
	}
	return binary.AppendUvarint([]byte{h.Count}, uint64(h.Age))
}

// ParseHop reverses Hop.
func ParseHop(b []byte) (bundle.Hop, error) {
	if len(b) == 0 || b[0] >= cborArray {
		return bundle.ParseHop(b)
	}
	age, n := binary.Uvarint(b[1:])
	if n <= 0 || n != len(b)-1 || age > math.MaxUint32 {
		return bundle.Hop{}, errMalformed
	}
	return bundle.Hop{Age: uint32(age), Count: b[0]}, nil
}

// Body returns the short form of a bundle's header, followed by its payload.
func Body(b bundle.Bundle) []byte {
	h := b.Header
	life := uint64(h.Lifetime/time.Minute) << 1
	if h.Lifetime%time.Hour == 0 {
		life = uint64(h.Lifetime/time.Hour)<<1 | 1
	}
	form, serial := byte(h.Precedence)|byte(h.Kind-1)&3<<2|byte(h.Flags)&7<<4, []byte(nil)
	if h.Serial.Number != 0 {
		form |= hasSerial
		serial = append([]byte{h.Serial.Number}, h.Serial.Key[:]...)
	}
	short := slices.Concat(binary.AppendUvarint(nil, life), []byte{form}, h.Tag[:], h.Commitment[:], serial)
	if back, err := ParseBody(short); err != nil || !bytes.Equal(back.Header.Raw(), h.Raw()) {
		short = append([]byte{verbatim, byte(len(h.Raw()) - 1)}, h.Raw()...)
	}
	return append(short, b.Payload...)
}

// ParseBody reverses Body. The payload aliases data.
func ParseBody(data []byte) (b bundle.Bundle, err error) {
	life, n := binary.Uvarint(data)
	if n <= 0 || n == len(data) || life>>1 > uint64(bundle.MaxLifetime/time.Minute) {
		return b, errMalformed
	}
	form := data[n]
	data = data[n+1:]
	size := 16
	if life == verbatim {
		size = int(form) + 1
	} else if form&hasSerial != 0 {
		size += 17
	}
	if len(data) < size || len(data)-size > bundle.MaxPayload {
		return b, errMalformed
	}
	b.Payload = data[size:]
	if life == verbatim {
		b.Header, err = bundle.ParseHeader(data[:size])
		return b, err
	}
	h := bundle.Header{
		Version: bundle.Version, Tag: [8]byte(data), Commitment: [8]byte(data[8:]), Lifetime: time.Duration(life>>1) * time.Minute,
		Precedence: bundle.Precedence(form & 3), Kind: bundle.Kind(form>>2&3) + 1, Flags: bundle.Flags(form >> 4 & 7),
	}
	if life&1 != 0 {
		h.Lifetime *= 60
	}
	if form&hasSerial != 0 && data[16] != 0 {
		h.Serial = bundle.Serial{Number: data[16], Key: [16]byte(data[17:])}
	}
	b.Header, err = h.Encode()
	return b, err
}
