package delta

import "encoding/binary"

// In a table of addresses, such as Go's function table, every entry can change, so the index
// finds nothing. The distances between entries stay the same, and findTable searches for those.
const (
	tableStep   = 2048     // bytes of the target between two searches
	tableRadius = 16 << 10 // bytes of the base that are searched, in each direction
	entrySize   = 8
)

// findTable returns the position nearest to near at which the base has the table that text is a part of.
func (ix *index) findTable(text []byte, near int) (at int, found bool) {
	first := max(0, near-tableRadius)
	n, _ := ix.file.ReadAt(ix.nearby[:], int64(first)) // a failure only costs a match
	for distance := range tableRadius {
		for _, i := range [...]int{near - first - distance, near - first + distance} {
			if i >= 0 && i+len(text) <= n && sameDistances(text, ix.nearby[i:]) {
				return first + i, true
			}
		}
	}
	return 0, false
}

func sameDistances(a, b []byte) bool {
	for i := 0; i+entrySize+wordSize <= len(a); i += wordSize {
		if word(a[i+entrySize:])-word(a[i:]) != word(b[i+entrySize:])-word(b[i:]) {
			return false
		}
	}
	return true
}

func word(b []byte) uint32 { return binary.LittleEndian.Uint32(b) }
