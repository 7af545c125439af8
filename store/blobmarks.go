package store

import "hash/crc32"

// A mark tells that a leaf is still what it was when its hash was checked. A leaf is
// read for each neighbour and each reader, and the disk may have changed it each time;
// the mark notices that for a tenth of what SHA-256 costs. Marks never leave the
// memory, and are for faults alone: against forgers, neighbours have the proof and
// readers the seal. Zero is no mark.
type mark uint32

func markOf(leaf []byte) mark {
	return max(1, mark(crc32.Checksum(leaf, crc32.MakeTable(crc32.Castagnoli))))
}

// markPage is how many marks are made room for at once: those of 16 MiB.
const markPage = 1024

// marks are those of one blob. They take room as leaves come, whatever length is claimed.
type marks map[int]*[markPage]mark

func (m marks) of(leaf int) mark {
	if page := m[leaf/markPage]; page != nil {
		return page[leaf%markPage]
	}
	return 0
}

func (m marks) set(leaf int, v mark) {
	if m[leaf/markPage] == nil {
		m[leaf/markPage] = new([markPage]mark)
	}
	m[leaf/markPage][leaf%markPage] = v
}
