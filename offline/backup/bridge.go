package backup

import (
	"bytes"
	"cmp"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
)

// A bridge decompresses the zstd stream of format 1 across lost chunks.
//
// Attachments are ciphertext, which zstd stores in raw blocks of 64 KiB. Raw blocks leave
// no state in the decoder but their bytes, so a gap among them can be filled with anything.
// Two decoders get different fillers. An output byte on which they agree comes from
// authenticated input; one on which they differ is lost, or was copied from a lost one.
//
// A gap that touches a compressed block ends the stream. Searching for later entries is
// not safe: any member of the network can choose the bytes of an attachment, and could
// make them look like an entry.
type bridge struct {
	chunks   *chunkReader
	rest     pair // of the current chunk
	started  bool // the frame header was passed on
	finished bool // the last block was passed on
	input    [2]bytes.Buffer
	decoders [2]*zstd.Decoder

	// Read returns the output of the first decoder. It appends that of the second to other,
	// and sets differed if the two are not equal. The caller resets both.
	other    []byte
	differed bool
}

// A pair holds the same bytes twice, except that lost ones are 0x00 and 0xff.
type pair [2][]byte

func (p pair) known() bool { return bytes.Equal(p[0], p[1]) }

const (
	blockHead    = 3
	blockRaw     = 0
	blockRLE     = 1
	blockInvalid = 3
	maxBlock     = 128 << 10
	frameSum     = 4 // bytes after the last block

	// maxGap bounds the input that is held back until the guessed block heads are confirmed.
	maxGap = 8 << 20
	// confirmations is how many plausible block heads in a row confirm a guess. Random bytes
	// pass each with a chance of 5 %. One head of a full raw block confirms it alone.
	confirmations = 6
)

// fullRawHead begins a raw block of 64 KiB.
var fullRawHead = []byte{0x00, 0x00, 0x08}

func newBridge(chunks *chunkReader) (*bridge, error) {
	b := &bridge{chunks: chunks}
	for i := range b.decoders {
		// The frame's checksum would fail over a filler, and adds nothing to authentication.
		d, err := zstd.NewReader(bridgeInput{b, &b.input[i]}, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(zstdWindow), zstd.WithDecoderLowmem(true), zstd.IgnoreChecksum(true))
		if err != nil {
			return nil, fmt.Errorf("backup: %w", err)
		}
		b.decoders[i] = d
	}
	return b, nil
}

func (b *bridge) close() {
	for _, d := range b.decoders {
		d.Close()
	}
}

func (b *bridge) Read(p []byte) (int, error) {
	n, err := b.decoders[0].Read(p)
	from := len(b.other)
	b.other = append(b.other, p[:n]...)
	if _, err := io.ReadFull(b.decoders[1], b.other[from:]); err != nil {
		b.other = b.other[:from]
		return 0, ErrDamaged
	}
	b.differed = b.differed || !bytes.Equal(p[:n], b.other[from:])
	return n, err
}

// A bridgeInput feeds one decoder.
type bridgeInput struct {
	*bridge
	queue *bytes.Buffer
}

func (in bridgeInput) Read(p []byte) (int, error) {
	if in.queue.Len() == 0 {
		if err := in.feed(); err != nil {
			return 0, err
		}
	}
	return in.queue.Read(p)
}

// feed gives both decoders the next block or, at a gap, all blocks up to its confirmation.
func (b *bridge) feed() error {
	if b.finished {
		return io.EOF
	}
	queued := [2]int{b.input[0].Len(), b.input[1].Len()}
	err := b.queueBlocks()
	if err != nil {
		b.finished = true
		for i := range b.input {
			b.input[i].Truncate(queued[i])
		}
	}
	return err
}

func (b *bridge) queueBlocks() error {
	if !b.started {
		b.started = true
		return b.queueFrameHeader()
	}
	for doubt := 0; b.input[0].Len() <= maxGap; {
		head, err := b.take(blockHead)
		if err != nil {
			return err
		}
		switch {
		case !head.known():
			for i, c := range fullRawHead {
				if head[0][i] == head[1][i] && head[0][i] != c {
					return ErrDamaged
				}
				head[0][i], head[1][i] = c, c
			}
			doubt = confirmations
		case bytes.Equal(head[0], fullRawHead):
			doubt = 0
		default:
			doubt = max(0, doubt-1)
		}
		bits := int(head[0][0]) | int(head[0][1])<<8 | int(head[0][2])<<16
		last := bits&1 != 0
		kind := bits >> 1 & 3
		size := bits >> 3
		if kind == blockInvalid || size > maxBlock || doubt > 0 && size == 0 && !last {
			return ErrDamaged
		}
		if kind == blockRLE {
			size = 1
		}
		if err := b.queue(size, kind == blockRaw); err != nil {
			return err
		}
		if last {
			b.finished = true
			return b.queueFrameEnd()
		}
		if doubt == 0 {
			return nil
		}
	}
	return ErrDamaged
}

func (b *bridge) queueFrameHeader() error {
	if err := b.load(); err != nil {
		return err
	}
	var h zstd.Header
	if h.Decode(b.rest[0]) != nil {
		return ErrDamaged
	}
	return b.queue(h.HeaderSize, false)
}

// queueFrameEnd requires that the stream ends where the last chunk does.
func (b *bridge) queueFrameEnd() error {
	if err := b.queue(frameSum, false); err != nil {
		return err
	}
	if len(b.rest[0]) > 0 || !b.chunks.last {
		return ErrDamaged
	}
	return nil
}

func (b *bridge) queue(n int, mayBeLost bool) error {
	p, err := b.take(n)
	if err == nil && !mayBeLost && !p.known() {
		err = ErrDamaged
	}
	return err
}

// take moves n bytes to the end of the decoders' queues, and returns them there.
func (b *bridge) take(n int) (p pair, err error) {
	for left := n; left > 0; {
		if len(b.rest[0]) == 0 {
			if err := b.load(); err != nil {
				return p, err
			}
		}
		step := min(left, len(b.rest[0]))
		for i := range b.input {
			b.input[i].Write(b.rest[i][:step])
			b.rest[i] = b.rest[i][step:]
		}
		left -= step
	}
	for i := range b.input {
		p[i] = b.input[i].Bytes()[b.input[i].Len()-n:]
	}
	return p, nil
}

func (b *bridge) load() error {
	plain, lost, err := b.chunks.next()
	switch {
	case err != nil:
		return cmp.Or(b.chunks.m.failure(), ErrCut)
	case lost:
		b.rest = pair{make([]byte, chunkSize), bytes.Repeat([]byte{0xff}, chunkSize)}
	default:
		b.rest = pair{plain, plain}
	}
	return nil
}
