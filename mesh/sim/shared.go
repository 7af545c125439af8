package sim

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"outrider/mesh/blob"
)

// shared holds the payloads and leaves that the nodes of a world have made:
// hundreds of stores keep each of them once, and hash it once.
type shared struct {
	byHash  map[[32]byte][]byte
	byHead  map[sharedHead][]byte
	byStart map[[24]byte][]byte // for pieces, which do not tell the size
}

// A sharedHead finds bytes that were made without hashing them.
type sharedHead struct {
	size int
	head [24]byte
}

func headOf(data []byte) sharedHead {
	h := sharedHead{size: len(data)}
	copy(h.head[:], data)
	return h
}

func newShared() shared {
	return shared{byHash: map[[32]byte][]byte{}, byHead: map[sharedHead][]byte{}, byStart: map[[24]byte][]byte{}}
}

// payload makes a payload known and returns its hash.
func (s *shared) payload(data []byte) [32]byte {
	hash := sha256.Sum256(data)
	s.byHash[hash] = data
	s.add(data)
	return hash
}

// leaves makes the leaves of a file known.
func (s *shared) leaves(data []byte) {
	for leaf := range slices.Chunk(data, blob.LeafSize) {
		s.add(leaf)
	}
}

func (s *shared) add(data []byte) {
	h := headOf(data)
	s.byHead[h], s.byStart[h.head] = data, data
}

// join appends a piece, without copying while the result is the start of known bytes.
func (s *shared) join(start, piece []byte) []byte {
	known, n := s.byStart[headOf(start).head], len(start)+len(piece)
	if bytes.HasPrefix(known, start) && bytes.HasPrefix(known[len(start):], piece) {
		return known[:n:n]
	}
	return append(start, piece...)
}

// is tells whether data has this hash.
func (s *shared) is(data []byte, hash [32]byte) bool {
	if known, ok := s.byHash[hash]; ok {
		return bytes.Equal(known, data)
	}
	return sha256.Sum256(data) == hash
}

// keep returns the known bytes that equal data, or a copy.
func (s *shared) keep(data []byte) []byte {
	if known, ok := s.byHead[headOf(data)]; ok && bytes.Equal(known, data) {
		return known
	}
	return slices.Clone(data)
}
