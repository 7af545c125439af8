package store

import "hash/crc32"

// A mark is the CRC-32C of a blob's leaf (chunk), taken when the leaf's hash was verified. A
// leaf is read again for each neighbour and each reader, and the disk may corrupt it at any
// time. The CRC detects that at a tenth of the cost of SHA-256.
//
// CRCs are kept only in memory and guard only against faults. To detect forgery, neighbours
// check the Merkle proof, and readers check the authenticated encryption. Zero means that no
// CRC is known.
type mark uint32

func markOf(leaf []byte) mark {
	return max(1, mark(crc32.Checksum(leaf, crc32.MakeTable(crc32.Castagnoli))))
}

// crcsPerPage is the number of CRCs allocated at once. It covers 16 MiB of a blob.
const crcsPerPage = 1024

// marks holds the CRCs of one blob, by page. Pages are allocated as leaves arrive, so memory
// use does not depend on the length that the blob claims.
type marks map[int]*[crcsPerPage]mark

func (m marks) of(leaf int) mark {
	if page := m[leaf/crcsPerPage]; page != nil {
		return page[leaf%crcsPerPage]
	}
	return 0
}

func (m marks) set(leaf int, v mark) {
	if m[leaf/crcsPerPage] == nil {
		m[leaf/crcsPerPage] = new([crcsPerPage]mark)
	}
	m[leaf/crcsPerPage][leaf%crcsPerPage] = v
}
