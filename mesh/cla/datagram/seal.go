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

// slack is the spare capacity kept after a datagram. Go's GCM on amd64 reads and writes the
// last block whole, and assumes that a tag of 16 bytes follows. With the shorter tag it
// overruns by 3 bytes.
const slack = 16

// A Seal encrypts and decrypts one link's datagrams with AES-GCM, with a key for each
// direction. The receiver generates the key and sends it over the link. The packet number is
// the nonce. A Seal is not safe for concurrent use.
type Seal struct {
	key     []byte // the key for incoming datagrams
	in, out cipher.AEAD
	nonce   [12]byte
}

func newAEAD(key []byte) cipher.AEAD {
	block, _ := aes.NewCipher(key)                      // the key size is valid
	aead, _ := cipher.NewGCMWithTagSize(block, tagSize) // nil in strict FIPS mode; all traffic then uses the link
	return aead
}

// Offer returns the key with which the neighbour must encrypt.
func (s *Seal) Offer() []byte {
	if s.key == nil {
		s.key = make([]byte, KeySize)
		rand.Read(s.key)
		s.in = newAEAD(s.key)
	}
	return s.key
}

// Accept sets the key that the neighbour offered. It ignores a key equal to this side's own,
// which would let reflected datagrams decrypt.
func (s *Seal) Accept(key []byte) {
	if [KeySize]byte(key) != [KeySize]byte(s.Offer()) {
		s.out = newAEAD(key)
	}
}

// Ready reports whether the neighbour's key is set, so that Seal may be called.
func (s *Seal) Ready() bool { return s.out != nil }

// Seal appends the encrypted datagram to dst. A number must never be used twice.
func (s *Seal) Seal(dst []byte, number uint64, items []byte) []byte {
	binary.BigEndian.PutUint64(s.nonce[4:], number)
	dst = slices.Grow(dst, len(items)+SealOverhead+slack)
	return s.out.Seal(binary.BigEndian.AppendUint16(dst, uint16(number)), s.nonce[:], items, nil)
}

// Open decrypts a datagram. A datagram carries only the low 16 bits of its packet number. Open
// reconstructs the rest from the highest number received so far.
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
