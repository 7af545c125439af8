// Package delta describes one program, the target, by its differences from another, the base.
// Start with [Make] and [Apply]. Neither holds a whole program in memory.
//
// A small change of the source moves most of a program, and so changes addresses everywhere.
// As in bsdiff (Percival, "Naive differences of executable code", 2003), a delta therefore
// copies ranges that are only similar, and then corrects them. ../../FLEET.md has the format.
package delta

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/klauspost/compress/zstd"
)

const (
	magic     = "ORdelta1"
	blockSize = 1 << 20       // bytes of the target that one block describes
	maxColumn = 2 * blockSize // bytes
	window    = 1 << 20       // of zstd, in bytes
	wordSize  = 4             // bytes that one correction changes
)

// ErrMalformed means that a delta is damaged, has an unknown format, or does not fit the base.
var ErrMalformed = errors.New("malformed delta")

// A block holds the instructions for blockSize bytes of the target. Numbers are varints. Each
// kind of value has its own column, because similar values compress better together.
type block struct {
	steps    []byte // for each step: change of the shift, bytes to copy, bytes to insert
	literals []byte // the inserted bytes
	gaps     []byte // for each correction: bytes since the end of the previous one
	addends  []byte // for each correction: the number to add to a little-endian word
}

func (b *block) columns() []*[]byte { return []*[]byte{&b.steps, &b.literals, &b.gaps, &b.addends} }

// Apply writes the target, which has size bytes, to w. Another base gives another result, often
// without an error, so the caller must verify the result's hash.
func Apply(w io.Writer, base io.ReaderAt, delta io.Reader, size int64) error {
	var head [len(magic)]byte
	if _, err := io.ReadFull(delta, head[:]); err != nil || string(head[:]) != magic {
		return ErrMalformed
	}
	unzip, err := zstd.NewReader(delta, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(window), zstd.WithDecoderMaxMemory(window))
	if err != nil {
		return err
	}
	defer unzip.Close()
	return applyBlocks(w, base, bufio.NewReader(unzip), size)
}

func applyBlocks(w io.Writer, base io.ReaderAt, in *bufio.Reader, size int64) error {
	var b block
	buf := make([]byte, min(size, blockSize)+wordSize-1) // the last correction may overhang
	for at := int64(0); at < size; at += blockSize {
		n := min(size-at, blockSize)
		if err := b.read(in); err != nil {
			return err
		}
		if err := b.assemble(buf[:n], base, at); err != nil {
			return err
		}
		if err := b.correct(buf[:n+wordSize-1]); err != nil {
			return err
		}
		if _, err := w.Write(buf[:n]); err != nil {
			return err
		}
	}
	if _, err := in.ReadByte(); err != io.EOF {
		return ErrMalformed
	}
	return nil
}

func (b *block) read(in *bufio.Reader) error {
	for _, column := range b.columns() {
		n, err := binary.ReadUvarint(in)
		if err != nil || n > maxColumn {
			return ErrMalformed
		}
		*column = slices.Grow((*column)[:0], int(n))[:n]
		if _, err := io.ReadFull(in, *column); err != nil {
			return ErrMalformed
		}
	}
	return nil
}

// assemble fills out with copies and literals. at is the block's position in the target.
func (b *block) assemble(out []byte, base io.ReaderAt, at int64) error {
	steps, literals := numbers{rest: b.steps}, b.literals
	for len(out) > 0 {
		at += steps.signed()
		copied := steps.upTo(len(out))
		inserted := steps.upTo(min(len(out)-copied, len(literals)))
		if steps.bad {
			return ErrMalformed
		}
		if n, err := base.ReadAt(out[:copied], at); n < copied {
			return fmt.Errorf("%w: read the base: %w", ErrMalformed, err)
		}
		copy(out[copied:], literals[:inserted])
		out, literals = out[copied+inserted:], literals[inserted:]
		at += int64(copied + inserted)
	}
	return nil
}

func (b *block) correct(out []byte) error {
	gaps, addends := numbers{rest: b.gaps}, numbers{rest: b.addends}
	for len(gaps.rest) > 0 {
		out = out[gaps.upTo(len(out)):]
		addend := addends.signed()
		if gaps.bad || addends.bad || len(out) < wordSize {
			return ErrMalformed
		}
		binary.LittleEndian.PutUint32(out, word(out)+uint32(addend))
		out = out[wordSize:]
	}
	return nil
}

// numbers reads varints. One that is missing or out of range reads as zero and sets bad.
type numbers struct {
	rest []byte
	bad  bool
}

func (r *numbers) upTo(limit int) int {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || v > uint64(limit) {
		r.bad = true
		return 0
	}
	r.rest = r.rest[n:]
	return int(v)
}

func (r *numbers) signed() int64 {
	v, n := binary.Varint(r.rest)
	if n <= 0 {
		r.bad = true
		return 0
	}
	r.rest = r.rest[n:]
	return v
}
