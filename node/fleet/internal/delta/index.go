package delta

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"math/bits"
)

const (
	keySize      = 16 // bytes that are hashed, and the distance between indexed positions
	maxTableBits = 22 // 16 MiB
	tagBits      = 6  // of the hash in a table entry; they save most reads for false candidates
	pageSize     = 4096
	cachedPages  = 1024
)

// An index finds strings in the base, and reads the base through a small cache.
type index struct {
	file  io.ReaderAt
	size  int
	table []uint32 // by hash: (position/keySize + 1) << tagBits | tag
	pages [cachedPages]*page

	nearby [2 * tableRadius]byte // findTable's buffer
}

type page struct {
	number int
	data   [pageSize]byte
}

func newIndex(base *io.SectionReader) (*index, error) {
	ix := &index{file: base, size: int(base.Size())}
	ix.table = make([]uint32, 1<<min(bits.Len(uint(ix.size/keySize))+1, maxTableBits))
	in := bufio.NewReaderSize(io.NewSectionReader(base, 0, base.Size()), 16*pageSize)
	key := make([]byte, keySize)
	for i := range ix.size / keySize {
		if _, err := io.ReadFull(in, key); err != nil {
			return nil, err
		}
		entry, tag := ix.entry(key)
		*entry = uint32(i+1)<<tagBits | tag
	}
	return ix, nil
}

func (ix *index) entry(key []byte) (entry *uint32, tag uint32) {
	const golden = 0x9e3779b97f4a7c15 // Fibonacci hashing
	h := bits.RotateLeft64(binary.LittleEndian.Uint64(key)*golden, 32) ^ binary.LittleEndian.Uint64(key[8:])
	h = h * golden >> (64 - maxTableBits - tagBits)
	return &ix.table[int(h>>tagBits)&(len(ix.table)-1)], uint32(h) % (1 << tagBits)
}

// find returns a position at which the base probably has the first keySize bytes of key.
func (ix *index) find(key []byte) (at int, found bool) {
	entry, tag := ix.entry(key)
	return (int(*entry>>tagBits) - 1) * keySize, *entry != 0 && *entry%(1<<tagBits) == tag
}

// from returns the base from a position to the end of its page, or nothing outside the base.
// The bytes are valid until the next call.
func (ix *index) from(at int) []byte {
	if at < 0 || at >= ix.size {
		return nil
	}
	number := at / pageSize
	p := ix.pages[number%cachedPages]
	if p == nil {
		p = &page{number: -1}
		ix.pages[number%cachedPages] = p
	}
	if p.number != number {
		p.number = number
		_, _ = ix.file.ReadAt(p.data[:], int64(number)*pageSize) // a failure only costs a match: Make reads copied ranges again
	}
	return p.data[at%pageSize : min(pageSize, ix.size-number*pageSize)]
}

// has reports whether the base has text at a position, within one page.
func (ix *index) has(text []byte, at int) bool { return bytes.HasPrefix(ix.from(at), text) }

// equalBytes counts the bytes of text that equal those of the base from a position on.
func (ix *index) equalBytes(text []byte, at int) (equal int) {
	for {
		part := ix.from(at)
		n := min(len(part), len(text))
		if n == 0 {
			return equal
		}
		for i, c := range text[:n] {
			if part[i] == c {
				equal++
			}
		}
		text, at = text[n:], at+n
	}
}
