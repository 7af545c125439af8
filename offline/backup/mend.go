package backup

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"fmt"
)

// A mender corrects one changed byte in a chunk that is sealed with AES-GCM.
//
// The tag is linear in the ciphertext (NIST SP 800-38D, section 6.4): an error e in the
// k-th block from the end changes it by e·H^(k+1). Dividing the tag's difference by H again
// and again therefore shows the error as a value with one non-zero byte. The chunk must
// still pass Open afterwards. A forger gains the 2^24 possible corrections as guesses at a
// tag of 128 bits.
type mender struct {
	aead     cipher.AEAD
	inverseH element
}

func newMender(key []byte, aead cipher.AEAD) (*mender, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("backup: %w", err)
	}
	var h [aes.BlockSize]byte
	block.Encrypt(h[:], h[:])
	return &mender{aead: aead, inverseH: elementOf(h[:]).inverse()}, nil
}

// mend changes one byte of sealed if that makes it fit its tag, and reports whether it did.
func (m *mender) mend(nonce, sealed, aad []byte) bool {
	size := len(sealed) - tagSize
	// Counter mode is its own inverse, so sealing twice gives the ciphertext again, with the
	// tag that it would need. Neither result leaves this function.
	again := m.aead.Seal(nil, nonce, sealed[:size], nil)
	again = m.aead.Seal(again[:0], nonce, again[:size], aad)
	has, needs := elementOf(sealed[size:]), elementOf(again[size:])
	e := element{has[0] ^ needs[0], has[1] ^ needs[1]}
	if at, bits, ok := e.singleByte(); ok {
		sealed[size+at] ^= bits
		return true
	}
	e = e.times(m.inverseH) // the block with the lengths
	for block := (size+aes.BlockSize-1)/aes.BlockSize - 1; block >= 0; block-- {
		e = e.times(m.inverseH)
		if at, bits, ok := e.singleByte(); ok && block*aes.BlockSize+at < size {
			sealed[block*aes.BlockSize+at] ^= bits
			return true
		}
	}
	return false
}

// An element of GCM's field GF(2^128), as two big-endian halves of a block.
type element [2]uint64

func elementOf(block []byte) element {
	return element{binary.BigEndian.Uint64(block), binary.BigEndian.Uint64(block[8:])}
}

// times is algorithm 1 of SP 800-38D, without branches on the operands.
func (x element) times(y element) (z element) {
	for i := range 128 {
		mask := -(x[i/64] >> (63 - i%64) & 1)
		z[0] ^= y[0] & mask
		z[1] ^= y[1] & mask
		y = element{y[0]>>1 ^ 0xe1<<56&-(y[1]&1), y[1]>>1 | y[0]<<63}
	}
	return z
}

// inverse is x^(2^128-2).
func (x element) inverse() element {
	out := element{1 << 63, 0} // one
	for range 127 {
		x = x.times(x)
		out = out.times(x)
	}
	return out
}

// singleByte returns the position and value of x's only non-zero byte.
func (x element) singleByte() (at int, bits byte, ok bool) {
	count := 0
	for i := range aes.BlockSize {
		if b := byte(x[i/8] >> (56 - 8*(i%8))); b != 0 {
			at, bits = i, b
			count++
		}
	}
	return at, bits, count == 1
}
