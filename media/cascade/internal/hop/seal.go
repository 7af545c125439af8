package hop

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"

	"outrider/media/cascade/internal/wire"
)

const (
	keySize      = 32
	tagSize      = 12
	sealOverhead = 2 + tagSize
)

// A seal has a key for each direction. Each is drawn for one link by who opens
// with it, and told over that link. The packet's number is the nonce.
type seal struct {
	key     []byte
	in, out cipher.AEAD
	nonce   [12]byte
}

func newAEAD(key []byte) cipher.AEAD {
	block, _ := aes.NewCipher(key)                      // the size is right
	aead, _ := cipher.NewGCMWithTagSize(block, tagSize) // nil in strict FIPS mode: frames then go over the link
	return aead
}

func (s *seal) offer() []byte {
	if s.key == nil {
		s.key = make([]byte, keySize)
		rand.Read(s.key)
		s.in = newAEAD(s.key)
	}
	return s.key
}

// accept takes the neighbour's key, unless it is ours: our own datagrams would
// then open here.
func (s *seal) accept(key []byte) {
	if [keySize]byte(key) != [keySize]byte(s.offer()) {
		s.out = newAEAD(key)
	}
}

func (s *seal) seal(dst []byte, number uint64, items []byte) []byte {
	binary.BigEndian.PutUint64(s.nonce[4:], number)
	return s.out.Seal(binary.BigEndian.AppendUint16(dst, uint16(number)), s.nonce[:], items, nil)
}

func (s *seal) open(highest uint64, sealed []byte) (number uint64, items []byte, ok bool) {
	if s.in == nil || len(sealed) < sealOverhead || len(sealed) > sealOverhead+maxPacket {
		return 0, nil, false
	}
	number = wire.Nearest(highest, binary.BigEndian.Uint16(sealed))
	binary.BigEndian.PutUint64(s.nonce[4:], number)
	items, err := s.in.Open(nil, s.nonce[:], sealed[2:], nil)
	return number, items, err == nil
}
