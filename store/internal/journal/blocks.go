package journal

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"outrider/store/internal/kv"
)

// The journal is a fixed number of blocks, each one sector, which every generation overwrites
// from the start. A record begins a new page, so a torn write cannot damage an earlier one. Every
// block has a header, so a payload left from an earlier generation is never mistaken for one.
// In bytes:
//
//	generation 8, length of the record 4, start of its SHA-256 8, part of the record, CRC-32C 4
//
// Length and hash are zero in all blocks of a record but the first. The hash decides whether the
// record is complete. Disks write a sector as a whole, so a wrong CRC means damage and not a
// power cut. The CRC also corrects one changed byte.
const (
	blockSize   = 512
	pageSize    = 4096
	pageBlocks  = pageSize / blockSize
	fileSize    = 1 << 20
	fileBlocks  = fileSize / blockSize
	hashSize    = 8
	blockHeader = 8 + 4 + hashSize
	blockData   = blockSize - blockHeader - 4
)

// blocksFor returns the blocks that a record occupies: whole pages, and at least one.
func blocksFor(body []byte) int {
	const pageData = pageBlocks * blockData
	return max(1, (len(body)+pageData-1)/pageData) * pageBlocks
}

func recordHash(generation uint64, body []byte) []byte {
	h := sha256.New()
	h.Write(binary.BigEndian.AppendUint64(nil, generation))
	h.Write(body)
	return h.Sum(nil)[:hashSize]
}

func encodeBlocks(generation uint64, body []byte) []byte {
	out := make([]byte, blocksFor(body)*blockSize)
	binary.BigEndian.PutUint32(out[8:], uint32(len(body)))
	copy(out[12:], recordHash(generation, body))
	for block := range slices.Chunk(out, blockSize) {
		binary.BigEndian.PutUint64(block, generation)
		n := copy(block[blockHeader:blockHeader+blockData], body)
		body = body[n:]
		kv.PutCRC(block)
	}
	return out
}

// parseBlocks returns the complete records of the newest generation, in order, and whether others
// may be lost. Each is synced before the next is written, so a gap before one is damage too.
// Generations before oldest are ignored: they have gaps where a later one began to overwrite them.
func parseBlocks(raw []byte, oldest uint64) (newest uint64, bodies [][]byte, damaged bool) {
	blocks := slices.Collect(slices.Chunk(raw[:len(raw)/blockSize*blockSize], blockSize))
	intact := make([]bool, len(blocks))
	for i, block := range blocks {
		intact[i] = kv.RepairCRC(block)
	}
	next := 0
	for i, block := range blocks {
		generation, body := binary.BigEndian.Uint64(block), recordAt(blocks[i:])
		if body == nil || generation < max(oldest, newest) {
			continue
		}
		if generation > newest {
			newest, bodies, next = generation, nil, 0
		}
		damaged = damaged || i != next
		bodies = append(bodies, body)
		next = i + blocksFor(body)
	}
	next = min(next, len(blocks))
	return newest, bodies, damaged || mayHideRecord(blocks[next:], intact[next:], max(oldest, newest))
}

// mayHideRecord reports whether damage to the blocks after the last complete record may have
// destroyed another. That record would have overwritten the whole first page, so one block of an
// earlier generation there rules it out.
func mayHideRecord(blocks [][]byte, intact []bool, generation uint64) bool {
	for i := range min(pageBlocks, len(blocks)) {
		if intact[i] && binary.BigEndian.Uint64(blocks[i]) < generation {
			return false
		}
	}
	return slices.Contains(intact, false)
}

// recordAt returns the record that begins in the first block, or nil if there is no complete one.
func recordAt(blocks [][]byte) (body []byte) {
	header := blocks[0][:blockHeader]
	length := binary.BigEndian.Uint32(header[8:])
	if length == 0 || length > uint32(len(blocks)*blockData) {
		return nil
	}
	for i := 0; len(body) < int(length); i++ {
		body = append(body, blocks[i][blockHeader:blockHeader+blockData]...)
	}
	body = body[:length]
	if !bytes.Equal(header[12:], recordHash(binary.BigEndian.Uint64(header), body)) {
		return nil
	}
	return body
}
