package plainsearch

import (
	"bytes"
	"io"

	"github.com/klauspost/compress/zstd"
)

const (
	depthMax    = 3         // deepest nesting of frames
	unpackedMax = 64 << 20  // most bytes decompressed from one frame; the rest is not searched
	windowBytes = 32 << 20  // largest window that a frame may require
	openMax     = 16        // most frames being decompressed at once
	packedMax   = 256 << 20 // most compressed bytes of one frame
)

// zstdMagic opens every zstd frame (RFC 8878, section 3.1.1).
var zstdMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}

// A zstdFinder looks for zstd frames in a scanner's stream, and decompresses and searches each
// one. A damaged or truncated frame is decompressed as far as possible.
type zstdFinder struct {
	parent *scanner
	tail   []byte // up to three bytes before the current piece
	open   []*unpacker
}

func (z *zstdFinder) write(b []byte) {
	for _, u := range z.open {
		u.write(b)
	}
	z.open = removeEnded(z.open)
	z.find(b)
	keep := append(z.tail, b[max(0, len(b)-3):]...)
	z.tail = append(z.tail[:0], keep[max(0, len(keep)-3):]...)
}

// find starts an unpacker at every magic number that ends in b.
func (z *zstdFinder) find(b []byte) {
	if head := append(append([]byte{}, z.tail...), b[:min(3, len(b))]...); len(z.tail) > 0 {
		for i := 0; i+4 <= len(head); i++ {
			if i < len(z.tail) && bytes.Equal(head[i:i+4], zstdMagic) {
				z.start(z.tail[i:], b)
			}
		}
	}
	for at := 0; ; {
		i := bytes.Index(b[at:], zstdMagic)
		if i < 0 {
			return
		}
		z.start(nil, b[at+i:])
		at += i + 1
	}
}

func (z *zstdFinder) start(before, b []byte) {
	if len(z.open) >= openMax {
		z.open[0].close()
		z.open = z.open[1:]
	}
	u := newUnpacker(z.parent)
	u.write(before)
	u.write(b)
	z.open = append(z.open, u)
}

func (z *zstdFinder) close() {
	for _, u := range z.open {
		u.close()
	}
	z.open = nil
}

// removeEnded closes the unpackers that have ended and returns the others.
func removeEnded(us []*unpacker) []*unpacker {
	out := us[:0]
	for _, u := range us {
		if u.ended {
			u.close()
		} else {
			out = append(out, u)
		}
	}
	return out
}

// An unpacker decompresses and searches one zstd frame in a goroutine. It is given the stream's
// bytes from the frame's magic number on, and close reports its hits.
type unpacker struct {
	w     *io.PipeWriter
	sent  int
	ended bool // the decoder takes no more
	done  chan struct{}
	sink  *sink // owned by the goroutine until done is closed
	to    *sink // receives the hits; nil after close
}

func newUnpacker(parent *scanner) *unpacker {
	r, w := io.Pipe()
	u := &unpacker{w: w, done: make(chan struct{}), sink: newSink(parent.sink.where), to: parent.sink}
	inside := "zstd"
	if parent.inside != "" {
		inside = parent.inside + ", zstd"
	}
	sc := parent.s.newScanner(u.sink, inside, parent.depth+1)
	go func() {
		defer close(u.done)
		defer r.Close() // writes fail from now on
		unpack(r, sc)
		sc.close()
	}()
	return u
}

// unpack decompresses one frame into sc, up to its end or the first error.
func unpack(r io.Reader, sc *scanner) {
	opts := []zstd.DOption{zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(unpackedMax),
		zstd.WithDecoderMaxWindow(windowBytes), zstd.IgnoreChecksum(true), zstd.WithDecoderLowmem(true)}
	if len(sc.s.dicts) > 0 {
		opts = append(opts, zstd.WithDecoderDicts(sc.s.dicts...))
	}
	d, err := zstd.NewReader(newFrameReader(r), opts...)
	if err != nil {
		return
	}
	defer d.Close()
	buf := make([]byte, 64<<10)
	for total := 0; total < unpackedMax; {
		n, err := d.Read(buf)
		sc.write(buf[:n])
		total += n
		if err != nil {
			return // the end of the frame, or damage
		}
	}
}

func (u *unpacker) write(b []byte) {
	if u.ended || len(b) == 0 {
		return
	}
	u.sent += len(b)
	if _, err := u.w.Write(b); err != nil || u.sent > packedMax {
		u.ended = true
	}
}

// close waits for the decoder and passes its hits to the parent scanner's sink.
func (u *unpacker) close() {
	if u.to == nil {
		return
	}
	u.w.Close()
	<-u.done
	for _, h := range u.sink.hits {
		u.to.add(h)
	}
	u.to, u.ended = nil, true
}
