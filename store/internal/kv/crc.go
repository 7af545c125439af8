package kv

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"
)

// This file corrects single-byte errors with the CRC-32C that Badger puts on its log entries,
// table blocks and manifest.
//
// The XOR of the actual and the expected CRC depends only on the error and on the number of
// bytes after it. Running the CRC backwards byte by byte therefore finds the position at which
// a one-byte error explains the difference. For a one-bit error that position is unique,
// because the code's Hamming distance is 4 up to 256 MiB.

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// crcIndexByTopByte maps the highest byte of a CRC table entry, which is unique, to the entry's
// index.
var crcIndexByTopByte = func() (t [256]byte) {
	for i, v := range castagnoli {
		t[v>>24] = byte(i)
	}
	return t
}()

func crcOf(data []byte) uint32 { return crc32.Checksum(data, castagnoli) }

// maxByteRepair is the longest input, in bytes, that is searched for an error of several bits
// in one byte. In longer inputs too many other errors look like one.
const maxByteRepair = 8 << 10

// repairByCRC corrects the one byte of data that explains why its CRC differs from the stored
// sum. It reports false, and changes nothing, if no byte explains the difference or if several
// bytes each could.
func repairByCRC(data []byte, sum uint32) bool {
	type change struct {
		at int
		by byte
	}
	var flips, changes []change
	diff := crcOf(data) ^ sum
	for at := len(data) - 1; at >= 0; at-- {
		by := crcIndexByTopByte[diff>>24]
		if castagnoli[by] == diff {
			changes = append(changes, change{at, by})
			if bits.OnesCount8(by) == 1 {
				flips = append(flips, change{at, by})
			}
		}
		diff = (diff^castagnoli[by])<<8 | uint32(by)
	}
	if len(flips) == 1 || len(data) > maxByteRepair {
		changes = flips
	}
	if len(changes) != 1 {
		return false
	}
	data[changes[0].at] ^= changes[0].by
	return true
}

// repairStoredCRC corrects sum, a big-endian CRC of 4 bytes, if it differs from the CRC of data
// in at most one byte. It reports whether sum is now correct.
func repairStoredCRC(data, sum []byte) bool {
	actual := crcOf(data)
	diff := actual ^ binary.BigEndian.Uint32(sum)
	for _, mask := range []uint32{0xff, 0xff00, 0xff0000, 0xff000000} {
		if diff&^mask == 0 {
			binary.BigEndian.PutUint32(sum, actual)
			return true
		}
	}
	return false
}

// repairByTrial tries every other value for each byte of b, which must be short, and keeps the
// first change for which valid returns true. It reports whether it found one.
func repairByTrial(b []byte, valid func() bool) bool {
	for at := range b {
		original := b[at]
		for by := 1; by < 256; by++ {
			b[at] = original ^ byte(by)
			if valid() {
				return true
			}
		}
		b[at] = original
	}
	return false
}

// PutCRC sets the last 4 bytes of block to the CRC of the others.
func PutCRC(block []byte) {
	end := len(block) - 4
	binary.BigEndian.PutUint32(block[end:], crcOf(block[:end]))
}

// RepairCRC corrects one changed byte in a block that PutCRC has completed, and reports whether
// the CRC is right afterwards.
func RepairCRC(block []byte) bool {
	data, sum := block[:len(block)-4], block[len(block)-4:]
	return repairStoredCRC(data, sum) || repairByCRC(data, binary.BigEndian.Uint32(sum))
}
