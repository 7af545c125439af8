// Package datagram provides a datagram channel beside a link: a UDP path to the link's
// neighbour, encryption with keys exchanged over the link, and packet numbers for replay
// detection.
package datagram

import "encoding/binary"

// A Reader takes fields off a packet. After the first that is cut short or too
// large it is Bad, and gives zeros.
type Reader struct {
	Rest []byte
	Bad  bool
}

// Bytes takes n bytes. They are nil if there are fewer.
func (r *Reader) Bytes(n int) []byte {
	if n > len(r.Rest) {
		r.Rest, r.Bad = nil, true
		return nil
	}
	b := r.Rest[:n:n]
	r.Rest = r.Rest[n:]
	return b
}

// Fixed takes a big-endian number of n bytes.
func (r *Reader) Fixed(n int) (v uint64) {
	for _, b := range r.Bytes(n) {
		v = v<<8 | uint64(b)
	}
	return v
}

// Num takes a uvarint.
func (r *Reader) Num(most uint64) uint64 {
	v, n := binary.Uvarint(r.Rest)
	if n <= 0 || v > most {
		r.Rest, r.Bad = nil, true
		return 0
	}
	r.Rest = r.Rest[n:]
	return v
}

// More says whether there is something left to read.
func (r *Reader) More() bool { return len(r.Rest) > 0 }

// Nearest returns the number with these low bits that is nearest to near.
func Nearest(near uint64, low uint16) uint64 {
	d := int64(int16(low - uint16(near)))
	if int64(near)+d < 0 {
		return uint64(low)
	}
	return near + uint64(d)
}

// Span is how far behind the highest number a Window remembers.
const Span = 1024

// A Window lets each number pass once, and none that is too old to tell.
type Window struct {
	Highest uint64
	bits    [Span / 64]uint64
}

// First notes a number and says whether it is new.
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
