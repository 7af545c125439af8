// Package datagram provides a datagram channel beside a mesh link, the reliable connection to a
// neighbour. It has a UDP path to that neighbour (UDP, Lane), encryption with keys exchanged
// over the mesh link (Seal), and replay detection by packet number (Window).
package datagram

import "encoding/binary"

// A Reader parses the fields of a packet. After a truncated or oversized field, Bad is true and
// all methods return zero values.
type Reader struct {
	Rest []byte
	Bad  bool
}

// Bytes reads n bytes, or returns nil if fewer remain.
func (r *Reader) Bytes(n int) []byte {
	if n > len(r.Rest) {
		r.Rest, r.Bad = nil, true
		return nil
	}
	b := r.Rest[:n:n]
	r.Rest = r.Rest[n:]
	return b
}

// Fixed reads a big-endian number of n bytes.
func (r *Reader) Fixed(n int) (v uint64) {
	for _, b := range r.Bytes(n) {
		v = v<<8 | uint64(b)
	}
	return v
}

// Num reads a uvarint that must not exceed limit.
func (r *Reader) Num(limit uint64) uint64 {
	v, n := binary.Uvarint(r.Rest)
	if n <= 0 || v > limit {
		r.Rest, r.Bad = nil, true
		return 0
	}
	r.Rest = r.Rest[n:]
	return v
}

// More reports whether unread bytes remain.
func (r *Reader) More() bool { return len(r.Rest) > 0 }

// Nearest returns the number that has the given low 16 bits and is closest to reference.
func Nearest(reference uint64, low uint16) uint64 {
	d := int64(int16(low - uint16(reference)))
	if int64(reference)+d < 0 {
		return uint64(low)
	}
	return reference + uint64(d)
}

// Span is the size of a Window, in packet numbers.
const Span = 1024

// A Window is a sliding anti-replay window. It accepts each packet number once, and rejects
// numbers that are Span or more below the highest. The zero value is ready to use.
type Window struct {
	Highest uint64
	bits    [Span / 64]uint64
}

// First records n and reports whether it is new.
func (w *Window) First(n uint64) bool {
	if n+Span <= w.Highest {
		return false
	}
	if n >= w.Highest+Span {
		*w = Window{Highest: n}
	}
	for w.Highest < n {
		w.Highest++
		w.bits[w.Highest%Span/64] &^= 1 << (w.Highest % 64)
	}
	word, bit := &w.bits[n%Span/64], uint64(1)<<(n%64)
	first := *word&bit == 0
	*word |= bit
	return first
}
