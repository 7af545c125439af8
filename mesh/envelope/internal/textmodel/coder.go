package textmodel

import (
	"math"
	"unicode/utf8"
)

// MaxText is the longest text that Decompress returns, in bytes.
const MaxText = 1024

// An interval is the state of a binary arithmetic coder; both ends are included.
type interval struct{ low, high uint32 }

// split returns the last value that stands for a 1.
func (v *interval) split(chance uint32) uint32 {
	return v.low + uint32(uint64(v.high-v.low)*uint64(chance)>>16)
}

// narrow keeps the part of a bit, and shifts out the bytes that are settled.
func (v *interval) narrow(split uint32, bit byte, settled func(byte)) {
	if bit == 1 {
		v.high = split
	} else {
		v.low = split + 1
	}
	for v.low>>24 == v.high>>24 {
		settled(byte(v.low >> 24))
		v.low, v.high = v.low<<8, v.high<<8|0xff
	}
}

// Compress codes valid UTF-8 of at most MaxText bytes. The result may be longer than the text.
func Compress(text string) (out []byte) {
	var c Context
	v := interval{high: math.MaxUint32}
	write := func(b byte) { out = append(out, b) }
	for _, b := range append([]byte(text), End) {
		partial := uint64(1)
		for _, shift := range BitOrder {
			bit := b >> shift & 1
			v.narrow(v.split(c.predict(partial)), bit, write)
			partial = partial<<1 | uint64(bit)
		}
		c.Add(b)
	}
	return append(out, byte(v.high>>24)) // followed by zeros, it lies in the interval
}

// Decompress undoes Compress. ok is false unless valid UTF-8 ends within MaxText bytes.
func Decompress(data []byte) (text string, ok bool) {
	var value uint32
	read := func(byte) {
		value <<= 8
		if len(data) > 0 {
			value, data = value|uint32(data[0]), data[1:]
		}
	}
	for range 4 {
		read(0)
	}
	var c Context
	v := interval{high: math.MaxUint32}
	for out := []byte(nil); len(out) <= MaxText; {
		b, partial := byte(0), uint64(1)
		for _, shift := range BitOrder {
			split, bit := v.split(c.predict(partial)), byte(0)
			if value <= split {
				bit = 1
			}
			v.narrow(split, bit, read)
			b, partial = b|bit<<shift, partial<<1|uint64(bit)
		}
		if b == End {
			return string(out), utf8.Valid(out)
		}
		out = append(out, b)
		c.Add(b)
	}
	return "", false
}
