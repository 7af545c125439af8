package users

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"hash/crc32"
)

// sha256Prefix is how many leading bytes of a file fileSum hashes with SHA-256.
const sha256Prefix = 1 << 20

// A fileSum is the hash that checks whether a request with a repeated idempotency key has the
// same file. It only has to catch a client's mistake, not an attack. So bytes after the first
// mebibyte count only by their length and two CRCs, which cost a tenth of SHA-256.
type fileSum struct {
	hash.Hash
	length           uint64
	ieee, castagnoli uint32
}

func newFileSum() *fileSum { return &fileSum{Hash: sha256.New()} }

func (s *fileSum) Write(b []byte) (int, error) {
	head := min(uint64(len(b)), sha256Prefix-min(s.length, sha256Prefix))
	s.Hash.Write(b[:head])
	if rest := b[head:]; len(rest) > 0 {
		s.ieee = crc32.Update(s.ieee, crc32.IEEETable, rest)
		s.castagnoli = crc32.Update(s.castagnoli, crc32.MakeTable(crc32.Castagnoli), rest)
	}
	s.length += uint64(len(b))
	return len(b), nil
}

func (s *fileSum) Sum(b []byte) []byte {
	b = s.Hash.Sum(b)
	if s.length <= sha256Prefix {
		return b
	}
	b = binary.BigEndian.AppendUint64(b, s.length)
	return binary.BigEndian.AppendUint64(b, uint64(s.ieee)<<32|uint64(s.castagnoli))
}
