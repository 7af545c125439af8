package pictures

import (
	"context"
	"errors"
	"io"
	"os"

	"outrider/mesh/memory"
	"outrider/node/photo"
)

// ErrTooLarge means that a body is longer than its limit.
var ErrTooLarge = errors.New("pictures: the file is too large to be held in memory")

// MaxBuffered returns the most bytes that this node's memory allows one Buffer, in whole MiB.
func MaxBuffered() int64 { return memory.MaxHold() >> 20 << 20 }

// A Buffer is a file in memory, because no plaintext may be written to the node's disk. It reserves
// memory as it grows.
type Buffer struct {
	File *os.File

	size     int64
	releases []func()
}

// NewBuffer returns an empty Buffer. The caller must close it.
func NewBuffer() (*Buffer, error) {
	f, err := photo.Memory()
	if err != nil {
		return nil, err
	}
	return &Buffer{File: f}, nil
}

// Fill reads body to its end. After ErrTooLarge or memory.ErrBusy, the buffer has all that was read.
func (b *Buffer) Fill(ctx context.Context, body io.Reader, limit int64) error {
	const step = 1 << 20
	for {
		release, err := memory.Hold(ctx, step)
		if err != nil {
			return err
		}
		b.releases = append(b.releases, memory.OffHeap(step), release)
		n, err := io.Copy(b.File, io.LimitReader(body, step))
		b.size += n
		if err != nil {
			return err
		}
		if b.size > limit {
			return ErrTooLarge
		}
		if n < step {
			return nil
		}
	}
}

// Reader returns a reader of the buffer's bytes.
func (b *Buffer) Reader() io.Reader { return io.NewSectionReader(b.File, 0, b.size) }

// Close frees the buffer's memory.
func (b *Buffer) Close() {
	b.File.Close()
	for _, release := range b.releases {
		release()
	}
}
