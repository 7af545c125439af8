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

// A delta is a list of steps. Each begins with a number n<<1|copy: n new bytes follow,
// or the place in the earlier version from which n are copied. A zero ends the list,
// and the SHA-256 of the result follows.

// leastCopy is the shortest copy, bytes. It bounds the reading that a delta can cause.
const leastCopy = 256

var (
	errDelta   = errors.New("chat: the changes do not fit the earlier version")
	errTooMuch = errors.New("chat: too much has changed")
)

// gear has a number for each byte. Only senders cut, so it is no part of the format.
var gear = func() (g [256]uint64) {
	r := rand.NewPCG(1, 2)
	for i := range g {
		g[i] = r.Uint64()
	}
	return g
}()

// A cutter cuts where the last 64 bytes hash to a rare value, so the same content is cut
// at the same places wherever it has moved.
type cutter struct {
	mask        uint64
	least, most int
	sum         uint64
	chunk       []byte
	each        func(chunk []byte) error
}

// newCutter cuts a file of so many bytes into about 2^18 chunks at most, which bounds their index.
func newCutter(size uint64, each func([]byte) error) *cutter {
	rare := max(10, bits.Len64(size>>17))
	return &cutter{mask: ^uint64(0) << (64 - rare), least: 1 << (rare - 2), most: 8 << rare, each: each}
}

func (c *cutter) Write(b []byte) (int, error) {
	all := len(b)
	for len(b) > 0 {
		n, cut := c.next(b[:min(len(b), c.most-len(c.chunk))])
		c.chunk, b = append(c.chunk, b[:n]...), b[n:]
		if cut || len(c.chunk) == c.most {
			if err := c.flush(); err != nil {
				return 0, err
			}
		}
	}
	return all, nil
}

// next returns how much of b belongs to the chunk, and whether it ends there.
func (c *cutter) next(b []byte) (n int, cut bool) {
	sum, mask, from := c.sum, c.mask, c.least-len(c.chunk)
	for i, v := range b {
		if sum = sum<<1 + gear[v]; sum&mask == 0 && i >= from {
			c.sum = sum
			return i + 1, true
		}
	}
	c.sum = sum
	return len(b), false
}

func (c *cutter) flush() error {
	chunk := c.chunk
	if c.chunk = c.chunk[:0]; len(chunk) == 0 {
		return nil
	}
	return c.each(chunk)
}

// A version is content that can be written out.
type version struct {
	size  uint64
	write func(io.Writer) error
}

// cut gives each chunk of a version to each, as chunks of a file of so many bytes are cut.
func (v version) cut(size uint64, each func([]byte) error) error {
	c := newCutter(size, each)
	if err := v.write(c); err != nil {
		return err
	}
	return c.flush()
}

// An encoder writes a delta.
type encoder struct {
	out  *bufio.Writer
	sum  hash.Hash
	seed maphash.Seed // secret, so nobody makes two chunks alike; the sum of the whole finds a mishap
	have map[uint64]uint64

	at, run     uint64 // the copy that is not written yet
	copies, new uint64 // bytes that may still be copied, and that may still be new
}

// diff writes what makes now of before. It gives up when more than three quarters are new.
func diff(w io.Writer, before, now version) error {
	e := &encoder{
		out: bufio.NewWriterSize(w, 64<<10), sum: sha256.New(), seed: maphash.MakeSeed(), have: map[uint64]uint64{},
		copies: before.size, new: now.size / 4 * 3,
	}
	var at uint64
	err := before.cut(before.size, func(chunk []byte) error {
		e.have[maphash.Bytes(e.seed, chunk)] = at
		at += uint64(len(chunk))
		return nil
	})
	if err != nil {
		return err
	}
	if err := now.cut(before.size, e.take); err != nil {
		return err
	}
	e.endRun()
	e.number(0)
	e.out.Write(e.sum.Sum(nil))
	return e.out.Flush() // it has kept any error
}

func (e *encoder) take(chunk []byte) error {
	e.sum.Write(chunk)
	n := uint64(len(chunk))
	if at, ok := e.have[maphash.Bytes(e.seed, chunk)]; ok && n >= leastCopy && n <= e.copies {
		if at != e.at+e.run {
			e.endRun()
			e.at = at
		}
		e.run, e.copies = e.run+n, e.copies-n
		return nil
	}
	if n > e.new {
		return errTooMuch
	}
	e.new -= n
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

// patch writes the size bytes that a delta makes of the earlier version. All copies
// together are no longer than that version. Only nil means that the result is right.
func patch(w io.Writer, delta io.Reader, before *io.SectionReader, size uint64) error {
	in, sum, buf := bufio.NewReaderSize(delta, 64<<10), sha256.New(), make([]byte, 64<<10)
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
			if err != nil || n < leastCopy || n > copies || at > uint64(before.Size())-n {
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
