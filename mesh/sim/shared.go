package sim

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"outrider/mesh/blob"
)

// shared interns the payloads and leaves (file chunks) created in a World, so that hundreds of
// simulated stores hold and hash each only once.
type shared struct {
	byHash  map[[32]byte][]byte
	byHead  map[sharedHead][]byte
	byStart map[[24]byte][]byte // for join, whose partial data does not give the size
}

// A sharedHead is a cheap lookup key: the length and the first bytes of some data.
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

// payload interns a payload and returns its hash.
func (s *shared) payload(data []byte) [32]byte {
	hash := sha256.Sum256(data)
	s.byHash[hash] = data
	s.add(data)
	return hash
}

// leaves interns the leaves of a file.
func (s *shared) leaves(data []byte) {
	for leaf := range slices.Chunk(data, blob.LeafSize) {
		s.add(leaf)
	}
}

func (s *shared) add(data []byte) {
	h := headOf(data)
	s.byHead[h], s.byStart[h.head] = data, data
}

// join appends piece to start. It avoids copying if the result is a prefix of interned data.
func (s *shared) join(start, piece []byte) []byte {
	known, n := s.byStart[headOf(start).head], len(start)+len(piece)
	if bytes.HasPrefix(known, start) && bytes.HasPrefix(known[len(start):], piece) {
		return known[:n:n]
	}
	return append(start, piece...)
}

// hasHash reports whether data has this SHA-256.
func (s *shared) hasHash(data []byte, hash [32]byte) bool {
	if known, ok := s.byHash[hash]; ok {
		return bytes.Equal(known, data)
	}
	return sha256.Sum256(data) == hash
}

// keep returns the interned bytes that equal data, or else a copy.
func (s *shared) keep(data []byte) []byte {
	if known, ok := s.byHead[headOf(data)]; ok && bytes.Equal(known, data) {
		return known
	}
	return slices.Clone(data)
}
