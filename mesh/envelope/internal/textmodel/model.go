// Package textmodel compresses short texts with a frozen statistical model and an arithmetic
// coder. It uses integers only, so all machines agree. The format is in COMPACT.md of
// package envelope.
package textmodel

import _ "embed"

// weights are signed bytes, in 1/16 bit of log-odds. They are read in place, so they take
// no memory until a text is coded. Changing one changes the wire format.
//
//go:embed weights.bin
var weights string

// The shape of the model.
const (
	indexBits = 17
	Size      = 1 << indexBits // weights
	Features  = 9              // weights that predict one bit
	End       = 0xff           // ends a text; UTF-8 does not use it
)

// BitOrder is the order in which a byte is coded. The bit for a letter's case is last, so
// that capitals are predicted like small letters.
var BitOrder = [8]uint8{7, 6, 4, 3, 2, 1, 0, 5}

// A Context is what the model remembers of the text so far. The zero value is its start.
type Context struct {
	recent         uint64 // bytes, in lower case
	classes        uint64 // 2 bits for each byte
	word, previous uint64 // hashes
}

const multiplier = 0x9e3779b97f4a7c15

func mix(a, b uint64) uint64 {
	h := (a + 1) * multiplier
	return (h ^ h>>32 + b) * multiplier
}

// Add moves the context past a byte.
func (c *Context) Add(b byte) {
	const other, digit, small, capital = 0, 1, 2, 3
	class := uint64(other)
	switch {
	case 'A' <= b && b <= 'Z':
		class, b = capital, b+'a'-'A'
	case 'a' <= b && b <= 'z' || b >= 0x80:
		class = small
	case '0' <= b && b <= '9':
		class, b = digit, '0'
	}
	c.recent, c.classes = c.recent<<8|uint64(b), c.classes<<2|class
	if class != other {
		c.word = mix(c.word, uint64(b))
	} else if c.word != 0 {
		c.word, c.previous = 0, c.word
	}
}

// Indexes names the weights that predict the next bit. partial is a 1 followed by the bits
// of this byte so far.
func (c *Context) Indexes(partial uint64) (at [Features]uint32) {
	last := func(n int) uint64 { return c.recent & (1<<(8*n) - 1) }
	for i, f := range [Features]uint64{0, last(1), last(2), last(3), last(4), last(6), c.classes & 0xff, c.word, mix(c.previous, c.word)} {
		at[i] = uint32(mix(f, uint64(i)<<8|partial) >> (64 - indexBits))
	}
	return at
}

// powers[i] is 1024 * 2^(i/16).
var powers = [16]uint32{1024, 1069, 1117, 1166, 1218, 1272, 1328, 1387, 1448, 1512, 1579, 1649, 1722, 1798, 1878, 1961}

// predict returns the chance that the next bit is 1, in 1/65536: never 0, and never certain.
func (c *Context) predict(partial uint64) uint32 {
	sum := 0
	for _, i := range c.Indexes(partial) {
		sum += int(int8(weights[i]))
	}
	n := min(max(sum, -sum), 12*16)
	unlikely := (1 << 26) / (1024 + powers[n%16]<<(n/16))
	if sum > 0 {
		return 1<<16 - unlikely
	}
	return unlikely
}
