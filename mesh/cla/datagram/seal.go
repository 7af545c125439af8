package datagram

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"slices"
)

// Sizes in bytes.
const (
	KeySize      = 32
	tagSize      = 12
	SealOverhead = 2 + tagSize
)

// slack is room behind a datagram. Go's GCM on amd64 reads and writes the last block
// whole, and counts on a tag of 16 bytes behind it: with ours it goes 3 bytes too far.
const slack = 16

// A Seal has a key for each direction. Each is drawn for one link by who opens
// with it, and told over that link. The packet's number is the nonce.
type Seal struct {
	key     []byte
	in, out cipher.AEAD
	nonce   [12]byte
}

func newAEAD(key []byte) cipher.AEAD {
	block, _ := aes.NewCipher(key)                      // the size is right
	aead, _ := cipher.NewGCMWithTagSize(block, tagSize) // nil in strict FIPS mode: all goes over the link then
	return aead
}

// Offer returns the key that the neighbour is to seal with.
func (s *Seal) Offer() []byte {
	if s.key == nil {
		s.key = make([]byte, KeySize)
		rand.Read(s.key)
		s.in = newAEAD(s.key)
	}
	return s.key
}

// Accept takes the neighbour's key, unless it is ours: our own datagrams would
// then open here.
func (s *Seal) Accept(key []byte) {
	if [KeySize]byte(key) != [KeySize]byte(s.Offer()) {
		s.out = newAEAD(key)
	}
}

// Ready says whether datagrams can be sealed.
func (s *Seal) Ready() bool { return s.out != nil }

// Seal appends a datagram. No number may be used twice.
func (s *Seal) Seal(dst []byte, number uint64, items []byte) []byte {
	binary.BigEndian.PutUint64(s.nonce[4:], number)
	dst = slices.Grow(dst, len(items)+SealOverhead+slack)
	return s.out.Seal(binary.BigEndian.AppendUint16(dst, uint16(number)), s.nonce[:], items, nil)
}

// Open opens a datagram whose number is near the highest so far.
func (s *Seal) Open(highest uint64, sealed []byte) (number uint64, items []byte, ok bool) {
	if s.in == nil || len(sealed) < SealOverhead {
		return 0, nil, false
	}
	number = Nearest(highest, binary.BigEndian.Uint16(sealed))
	binary.BigEndian.PutUint64(s.nonce[4:], number)
	sealed = slices.Grow(sealed, slack)
	items, err := s.in.Open(make([]byte, 0, len(sealed)), s.nonce[:], sealed[2:], nil)
	return number, items, err == nil
}
