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

// A Seal encrypts and decrypts the datagrams exchanged with one neighbour. The datagrams travel
// beside the mesh link to that neighbour, which is a separate, reliable connection that is
// already encrypted and authenticated.
//
// A Seal uses AES-GCM, with a key for each direction and the packet number as the nonce. The
// receiving side generates each key and sends it over the mesh link, never in a datagram. A
// Seal is not safe for concurrent use.
type Seal struct {
	key     []byte // the key for incoming datagrams
	in, out cipher.AEAD
	nonce   [12]byte
}

func newAEAD(key []byte) cipher.AEAD {
	block, _ := aes.NewCipher(key)                      // the key size is valid
	aead, _ := cipher.NewGCMWithTagSize(block, tagSize) // nil in strict FIPS mode; all traffic then uses the mesh link instead of datagrams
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

// Accept sets the key that the neighbour offered, for outgoing datagrams. It ignores a key
// equal to the one that this side offered. With equal keys, an attacker could send this side's
// own datagrams back to it, and they would decrypt.
func (s *Seal) Accept(key []byte) {
	if [KeySize]byte(key) != [KeySize]byte(s.Offer()) {
		s.out = newAEAD(key)
	}
}

// Ready reports whether the neighbour's key is set, so that Seal may be called.
func (s *Seal) Ready() bool { return s.out != nil }

// Seal encrypts a packet's plaintext and appends the resulting datagram to dst. A packet number
// must never be used twice.
func (s *Seal) Seal(dst []byte, number uint64, plaintext []byte) []byte {
	binary.BigEndian.PutUint64(s.nonce[4:], number)
	dst = slices.Grow(dst, len(plaintext)+SealOverhead+slack)
	return s.out.Seal(binary.BigEndian.AppendUint16(dst, uint16(number)), s.nonce[:], plaintext, nil)
}

// Open decrypts a datagram. A datagram carries only the low 16 bits of its packet number. Open
// reconstructs the rest from the highest number received so far.
func (s *Seal) Open(highest uint64, sealed []byte) (number uint64, plaintext []byte, ok bool) {
	if s.in == nil || len(sealed) < SealOverhead {
		return 0, nil, false
	}
	number = Nearest(highest, binary.BigEndian.Uint16(sealed))
	binary.BigEndian.PutUint64(s.nonce[4:], number)
	sealed = slices.Grow(sealed, slack)
	plaintext, err := s.in.Open(make([]byte, 0, len(sealed)), s.nonce[:], sealed[2:], nil)
	return number, plaintext, err == nil
}
