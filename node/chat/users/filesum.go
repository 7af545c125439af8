package users

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"hash/crc32"
)

// summedWhole is how much of a file goes into the SHA-256 of its act.
const summedWhole = 1 << 20

// A fileSum tells whether an act is repeated with the same file. It catches a mistake of
// the sender, who has nobody to deceive: so what follows the first mebibyte counts by its
// length and two CRCs, which cost a tenth of SHA-256.
type fileSum struct {
	hash.Hash
	length           uint64
	ieee, castagnoli uint32
}

func newFileSum() *fileSum { return &fileSum{Hash: sha256.New()} }

func (s *fileSum) Write(b []byte) (int, error) {
	head := min(uint64(len(b)), summedWhole-min(s.length, summedWhole))
	s.Hash.Write(b[:head])
	if rest := b[head:]; len(rest) > 0 {
		s.ieee = crc32.Update(s.ieee, crc32.IEEETable, rest)
		s.castagnoli = crc32.Update(s.castagnoli, crc32.MakeTable(crc32.Castagnoli), rest)
	}
	s.length += uint64(len(b))
	return len(b), nil
}

func (s *fileSum) Sum(b []byte) []byte {
	if b = s.Hash.Sum(b); s.length <= summedWhole {
		return b
	}
	b = binary.BigEndian.AppendUint64(b, s.length)
	return binary.BigEndian.AppendUint64(b, uint64(s.ieee)<<32|uint64(s.castagnoli))
}
