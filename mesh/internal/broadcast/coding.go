package broadcast

import (
	"bytes"

	"github.com/klauspost/reedsolomon"
)

// A body that does not fit one frame is cut into blocks, and a block into k symbols. Any
// k of the block's 256 Reed-Solomon symbols restore it, so one parity symbol repairs a
// different loss at each receiver. None of this depends on the frame size.
const (
	symbolSize  = 64
	blockSize   = 128 * symbolSize
	codeSymbols = 256
	maxBlocks   = 9 // the largest bundle with its header
	maxBody     = maxBlocks * blockSize
)

func blocksOf(size int) int { return (size + blockSize - 1) / blockSize }

// symbolsOf is k for one block of a body, 0 beyond its end.
func symbolsOf(size, block int) int {
	return (min(max(size-block*blockSize, 0), blockSize) + symbolSize - 1) / symbolSize
}

func code(k, symbols int) reedsolomon.Encoder {
	c, err := reedsolomon.New(k, symbols-k, reedsolomon.WithCauchyMatrix(), reedsolomon.WithMaxGoroutines(1), reedsolomon.WithInversionCache(false))
	must(err)
	return c
}

// must is for errors that only wrong counts or sizes of symbols can cause.
func must(err error) {
	if err != nil {
		panic("broadcast: erasure code: " + err.Error())
	}
}

// encode returns n symbols of a block from an index on; after 255 comes 0. It computes the
// rows of the Cauchy matrix one by one, since most of the parity is never needed.
func encode(body []byte, block int, index uint8, n int) []byte {
	var gf reedsolomon.LowLevel
	k := symbolsOf(len(body), block)
	data, out := make([]byte, k*symbolSize), make([]byte, n*symbolSize)
	copy(data, body[block*blockSize:])
	for i := range n {
		row, symbol := index+uint8(i), out[i*symbolSize:][:symbolSize]
		if int(row) < k {
			copy(symbol, data[int(row)*symbolSize:])
			continue
		}
		for column := range k {
			gf.GalMulSliceXor(reedsolomon.Inv(row^uint8(column)), data[column*symbolSize:][:symbolSize], symbol)
		}
	}
	return out
}

// A decoder collects the symbols of one body.
type decoder struct {
	size    int
	missing []byte // by block
	blocks  [maxBlocks]map[uint8][symbolSize]byte
}

func newDecoder(size int) *decoder {
	d := &decoder{size: size}
	for b := range blocksOf(size) {
		d.missing = append(d.missing, byte(symbolsOf(size, b)))
		d.blocks[b] = map[uint8][symbolSize]byte{}
	}
	return d
}

// add reports whether any of the symbols was of use.
func (d *decoder) add(block, index uint8, data []byte) (progress bool) {
	for ; len(data) > 0 && d.missing[block] > 0; data, index = data[symbolSize:], index+1 {
		if _, have := d.blocks[block][index]; !have {
			d.blocks[block][index] = [symbolSize]byte(data)
			d.missing[block]--
			progress = true
		}
	}
	return progress
}

// lacks is how many symbols are missing in all.
func (d *decoder) lacks() (n int) {
	for _, m := range d.missing {
		n += int(m)
	}
	return n
}

// body decodes once nothing is missing.
func (d *decoder) body() (out []byte) {
	for b := range d.missing {
		shards, k := make([][]byte, codeSymbols), symbolsOf(d.size, b)
		used := k
		for i, s := range d.blocks[b] {
			shards[i], used = s[:], max(used, int(i)+1)
		}
		if used > k {
			must(code(k, used).ReconstructData(shards[:used]))
		}
		out = append(out, bytes.Join(shards[:k], nil)...)
	}
	return out[:d.size]
}
