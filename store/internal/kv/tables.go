package kv

import (
	"encoding/binary"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// This file parses and repairs Badger's tables (SSTables). With sizes in bytes, a table is
//
//	blocks | index | its length 4 | its sum | length of the sum 4
//
// and a block is
//
//	entries | offset of each 4, little-endian | their number 4 | sum | length of the sum 4
//
// A sum is a CRC-32C in a small protobuf message. Badger trusts the lengths and the contents of
// blocks without verifying the sums, so a changed byte yields a wrong value, or a panic in one
// of Badger's goroutines.

// A tableState describes the damage found in a table.
type tableState struct {
	repaired  int  // number of corrections
	lost      int  // number of missing blocks
	indexLost bool // the index of blocks was unreadable
}

func (s tableState) intact() bool { return s == tableState{} }

// salvageTable repairs a table in place as far as possible. If blocks or the index are lost, it
// returns a new table of the remaining blocks, or nil if none remain.
func salvageTable(raw []byte) ([]byte, tableState) {
	good, s := goodBlocks(raw)
	if s.lost == 0 && !s.indexLost {
		return raw, s
	}
	return buildTable(good), s
}

// goodBlocks returns the blocks of a table that are intact or could be corrected.
func goodBlocks(raw []byte) (good [][]byte, s tableState) {
	spans, mended := tableIndex(raw)
	s.repaired += mended
	if spans == nil {
		s.indexLost = true
		spans = findBlocks(raw)
	}
	end := uint64(0)
	for _, sp := range spans {
		if sp.from != end {
			s.lost++ // a gap between two blocks that were found
		}
		end = sp.from + sp.size
		block := raw[sp.from:end]
		switch ok, changed := checkBlock(block); {
		case !ok:
			s.lost++
		case changed:
			s.repaired++
			fallthrough
		default:
			good = append(good, block)
		}
	}
	return good, s
}

type span struct{ from, size uint64 }

// tableIndex returns the byte ranges of a table's blocks, or nil if its index is unreadable.
func tableIndex(raw []byte) (spans []span, mended int) {
	index, changed, ok := checkSum(raw, indexOf)
	if !ok {
		return nil, 0
	}
	if changed {
		mended = 1
	}
	defer func() { // the checksum is correct, so a panic would be a bug in Badger
		if recover() != nil {
			spans, mended = nil, 0
		}
	}()
	list := fb.GetRootAsTableIndex(index, 0)
	for i := range list.OffsetsLength() {
		var at fb.BlockOffset
		if !list.Offsets(&at, i) {
			return nil, 0
		}
		sp := span{uint64(at.Offset()), uint64(at.Len())}
		if sp.from+sp.size > uint64(len(raw)) {
			return nil, 0
		}
		spans = append(spans, sp)
	}
	return spans, mended
}

// indexOf returns the index at the end of b, a table whose sum was cut off.
func indexOf(b []byte) ([]byte, bool) {
	if len(b) < 4 {
		return nil, false
	}
	end := int64(len(b)) - 4
	n := int64(binary.BigEndian.Uint32(b[end:]))
	if n < 16 || n > end {
		return nil, false
	}
	return b[end-n : end], true
}

// blockBody is the counterpart of indexOf for a block, whose sum covers all of b.
func blockBody(b []byte) ([]byte, bool) { return b, len(b) >= 8 }

// checkSum verifies the checksum at the end of b, and returns the bytes that it covers. The
// callback locates those bytes in the part of b before the checksum. checkSum corrects a single
// changed byte in them or in the trailer.
func checkSum(b []byte, find func([]byte) ([]byte, bool)) (covered []byte, changed, ok bool) {
	var sum uint32
	locate := func() bool {
		var rest []byte
		if sum, rest, ok = cutSum(b); ok {
			covered, ok = find(rest)
		}
		return ok
	}
	valid := func() bool { return locate() && crcOf(covered) == sum }
	switch {
	case valid():
		return covered, false, true
	case locate() && repairByCRC(covered, sum), repairByTrial(b[max(0, len(b)-16):], valid):
		return covered, true, true
	}
	return nil, false, false
}

// checkBlock reports whether a block is valid, and whether a byte had to be corrected.
func checkBlock(b []byte) (ok, changed bool) {
	text, changed, ok := checkSum(b, blockBody)
	if ok && changed { // a wrong correction could also match the checksum
		ok = walkBlock(text, func([]byte, y.ValueStruct) {})
	}
	return ok, changed
}

// cutSum splits b into its trailing checksum and the bytes before it.
func cutSum(b []byte) (sum uint32, rest []byte, ok bool) {
	if len(b) < 4 {
		return 0, nil, false
	}
	n := int64(binary.BigEndian.Uint32(b[len(b)-4:]))
	if n > 16 || n > int64(len(b)-4) {
		return 0, nil, false
	}
	rest = b[:int64(len(b)-4)-n]
	sum, ok = decodeSum(b[len(rest) : len(b)-4])
	return sum, rest, ok
}

// sumTag is the protobuf tag of the checksum: field 2, a varint. Field 1, the algorithm, is
// omitted for CRC-32C, and a checksum of 0 is omitted too.
const sumTag = 2 << 3

func decodeSum(msg []byte) (uint32, bool) {
	if len(msg) == 0 {
		return 0, true
	}
	v, n := binary.Uvarint(msg[1:])
	return uint32(v), msg[0] == sumTag && n == len(msg)-1 && v <= 1<<32-1
}

// walkBlock visits the entries of a block, which is given without its checksum. It reports
// false if the block is malformed.
func walkBlock(b []byte, visit func(key []byte, v y.ValueStruct)) bool {
	n := int64(binary.BigEndian.Uint32(b[len(b)-4:]))
	data := int64(len(b)) - 4 - 4*n
	if n == 0 || data <= 0 {
		return false
	}
	offsets, base := b[data:], []byte(nil)
	for i := range n {
		from, to := int64(binary.LittleEndian.Uint32(offsets[4*i:])), data
		if i+1 < n {
			to = int64(binary.LittleEndian.Uint32(offsets[4*(i+1):]))
		}
		if from > to || to > data || to-from < 4 {
			return false
		}
		e := b[from:to]
		overlap, diff := int(binary.LittleEndian.Uint16(e)), int(binary.LittleEndian.Uint16(e[2:]))
		e = e[4:]
		if diff > len(e) || overlap > len(base) {
			return false
		}
		key := append(append([]byte{}, base[:overlap]...), e[:diff]...)
		if i == 0 {
			base = key
		}
		e = e[diff:]
		if len(e) < 3 || len(key) <= 8 {
			return false
		}
		v := y.ValueStruct{Meta: e[0], UserMeta: e[1]}
		expires, used := binary.Uvarint(e[2:])
		if used <= 0 {
			return false
		}
		v.ExpiresAt, v.Value = expires, e[2+used:]
		visit(key, v)
	}
	return true
}

// findBlocks scans for the blocks of a table whose index is unreadable. Each block ends in its
// checksum, and the next starts there.
func findBlocks(raw []byte) (spans []span) {
	for from := 0; from < len(raw); {
		size, ends := blockAt(raw[from:])
		if size > 0 {
			spans = append(spans, span{uint64(from), uint64(size)})
			from += size
			continue
		}
		if ends == 0 {
			break
		}
		from += ends // a damaged block may have ended here
	}
	return spans
}

// longestBlock is the size of a block that holds one entry with the longest key and value.
const longestBlock = MaxKey + MaxValue + 4<<10

// blockAt returns the size of the intact block at the start of b. If there is none, the size is
// 0, and the second result is the first offset at which a damaged block may end, or 0.
func blockAt(b []byte) (size, end int) {
	for at := 16; at <= min(len(b), longestBlock); at++ {
		if n := b[at-1]; n < 2 || n > 6 || b[at-2]|b[at-3]|b[at-4] != 0 || b[at-4-int(n)] != sumTag {
			continue
		}
		sum, rest, ok := cutSum(b[:at])
		if !ok {
			continue
		}
		if crcOf(rest) == sum && walkBlock(rest, func([]byte, y.ValueStruct) {}) {
			return at, 0
		}
		if end == 0 {
			end = at
		}
	}
	return 0, end
}

// buildTable builds a table from intact blocks.
func buildTable(blocks [][]byte) []byte {
	if len(blocks) == 0 {
		return nil
	}
	b := table.NewTableBuilder(table.Options{
		TableSize: longestBlock, BlockSize: 4 << 10, BloomFalsePositive: 0.01, Compression: options.None,
	})
	defer b.Close()
	walkBlocks(blocks, func(key []byte, v y.ValueStruct) { b.Add(key, v, 0) })
	return b.Finish()
}

// walkBlocks visits the entries of intact blocks.
func walkBlocks(blocks [][]byte, visit func(key []byte, v y.ValueStruct)) {
	for _, block := range blocks {
		_, rest, _ := cutSum(block)
		walkBlock(rest, visit)
	}
}
