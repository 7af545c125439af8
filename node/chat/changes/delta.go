package changes

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"
	"hash/maphash"
	"io"
	"math/bits"
	"math/rand/v2"
)

// A delta is a list of steps. Each begins with the varint n<<1|flag. If the flag is 0, n
// literal bytes follow. If it is 1, a varint follows: the offset in the earlier version from
// which n bytes are copied. A zero ends the list, and the SHA-256 of the result follows.

// minCopyBytes is the shortest copy. It limits the number of reads that a delta can cause.
const minCopyBytes = 256

var (
	errDelta   = errors.New("chat: the changes do not fit the earlier version")
	errTooMuch = errors.New("chat: too much has changed")
)

// gear is the table of the rolling Gear hash. Only senders split files into chunks, so it is
// not part of the format.
var gear = func() (g [256]uint64) {
	r := rand.NewPCG(1, 2)
	for i := range g {
		g[i] = r.Uint64()
	}
	return g
}()

// A chunker does content-defined chunking. It ends a chunk where the hash of the last 64 bytes
// has no bit of mask set, so the same content is split at the same points wherever it has
// moved.
type chunker struct {
	mask        uint64
	least, most int    // limits of a chunk's size, in bytes
	sum         uint64 // the rolling hash
	chunk       []byte
	each        func(chunk []byte) error
}

// newChunker returns a chunker that splits a file of the given size into at most about 2^18
// chunks, which limits the size of their index.
func newChunker(size uint64, each func([]byte) error) *chunker {
	rare := max(10, bits.Len64(size>>17))
	return &chunker{mask: ^uint64(0) << (64 - rare), least: 1 << (rare - 2), most: 8 << rare, each: each}
}

func (c *chunker) Write(b []byte) (int, error) {
	all := len(b)
	for len(b) > 0 {
		n, cut := c.next(b[:min(len(b), c.most-len(c.chunk))])
		c.chunk = append(c.chunk, b[:n]...)
		b = b[n:]
		if cut || len(c.chunk) == c.most {
			if err := c.flush(); err != nil {
				return 0, err
			}
		}
	}
	return all, nil
}

// next returns how much of b belongs to the chunk, and whether it ends there.
func (c *chunker) next(b []byte) (n int, cut bool) {
	sum := c.sum
	mask := c.mask
	from := c.least - len(c.chunk)
	for i, v := range b {
		sum = sum<<1 + gear[v]
		if sum&mask == 0 && i >= from {
			c.sum = sum
			return i + 1, true
		}
	}
	c.sum = sum
	return len(b), false
}

func (c *chunker) flush() error {
	chunk := c.chunk
	c.chunk = c.chunk[:0]
	if len(chunk) == 0 {
		return nil
	}
	return c.each(chunk)
}

// A version is one version of a file: its size, and a function that writes its content.
type version struct {
	size  uint64
	write func(io.Writer) error
}

// eachChunk calls the function for every chunk of v, with the chunk sizes chosen for a file of
// the given size.
func (v version) eachChunk(size uint64, each func([]byte) error) error {
	c := newChunker(size, each)
	if err := v.write(c); err != nil {
		return err
	}
	return c.flush()
}

// An encoder writes a delta.
type encoder struct {
	out  *bufio.Writer
	sum  hash.Hash
	seed maphash.Seed      // secret, so collisions cannot be crafted; the final SHA-256 catches accidental ones
	have map[uint64]uint64 // offset in the earlier version, by chunk hash

	at, run                   uint64 // offset and length of the pending copy
	copyBudget, literalBudget uint64 // remaining budgets, in bytes
}

// diff writes the delta that turns the earlier version into the newer one. It returns
// errTooMuch if more than three quarters of the newer version are not in the earlier one.
func diff(w io.Writer, earlier, newer version) error {
	e := &encoder{
		out: bufio.NewWriterSize(w, 64<<10), sum: sha256.New(), seed: maphash.MakeSeed(), have: map[uint64]uint64{},
		copyBudget: earlier.size, literalBudget: newer.size / 4 * 3,
	}
	var at uint64
	err := earlier.eachChunk(earlier.size, func(chunk []byte) error {
		e.have[maphash.Bytes(e.seed, chunk)] = at
		at += uint64(len(chunk))
		return nil
	})
	if err != nil {
		return err
	}
	if err := newer.eachChunk(earlier.size, e.take); err != nil {
		return err
	}
	e.endRun()
	e.number(0)
	e.out.Write(e.sum.Sum(nil))
	return e.out.Flush() // bufio.Writer reports any earlier error here
}

func (e *encoder) take(chunk []byte) error {
	e.sum.Write(chunk)
	n := uint64(len(chunk))
	if at, ok := e.have[maphash.Bytes(e.seed, chunk)]; ok && n >= minCopyBytes && n <= e.copyBudget {
		if at != e.at+e.run {
			e.endRun()
			e.at = at
		}
		e.run, e.copyBudget = e.run+n, e.copyBudget-n
		return nil
	}
	if n > e.literalBudget {
		return errTooMuch
	}
	e.literalBudget -= n
	e.endRun()
	e.number(n << 1)
	_, err := e.out.Write(chunk)
	return err
}

func (e *encoder) endRun() {
	if e.run > 0 {
		e.number(e.run<<1 | 1)
		e.number(e.at)
	}
	e.at, e.run = e.at+e.run, 0
}

func (e *encoder) number(n uint64) { e.out.Write(binary.AppendUvarint(e.out.AvailableBuffer(), n)) }

// patch applies a delta to the earlier version and writes the result, which must have the given
// size. All copies together may not exceed the earlier version's length. The output is valid
// only if patch returns nil.
func patch(w io.Writer, delta io.Reader, before *io.SectionReader, size uint64) error {
	in := bufio.NewReaderSize(delta, 64<<10)
	sum := sha256.New()
	buf := make([]byte, 64<<10)
	out, copies := io.MultiWriter(w, sum), uint64(before.Size())
	for {
		step, err := binary.ReadUvarint(in)
		n, from := step>>1, io.Reader(in)
		if err != nil || n > size {
			return errors.Join(errDelta, err)
		}
		if step == 0 {
			break
		}
		if step&1 == 1 {
			at, err := binary.ReadUvarint(in)
			if err != nil || n < minCopyBytes || n > copies || at > uint64(before.Size())-n {
				return errors.Join(errDelta, err)
			}
			from, copies = io.NewSectionReader(before, int64(at), int64(n)), copies-n
		}
		if got, err := io.CopyBuffer(out, io.LimitReader(from, int64(n)), buf); err != nil || uint64(got) != n {
			return errors.Join(errDelta, err)
		}
		size -= n
	}
	rest, err := io.ReadAll(io.LimitReader(in, sha256.Size+1))
	if err != nil || size > 0 || !bytes.Equal(rest, sum.Sum(nil)) {
		return errors.Join(errDelta, err)
	}
	return nil
}
