package delivery

import (
	"context"
	"io"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/fileseal"
	"outrider/mesh/memory"
)

// A provingStore is a chat.Blobs that has verified every leaf (chunk of a blob) against the
// blob's Merkle root.
type provingStore interface {
	// Holds reports whether the store has the blob, with the length in the descriptor.
	Holds(blob.Descriptor) bool
	// AppendLeaf appends to dst what ReadLeaf returns.
	AppendLeaf(ctx context.Context, dst []byte, root blob.Root, leaf int) ([]byte, error)
}

// proven returns a reader of a blob's leaves. It skips hashing them again if the store has
// verified them.
func (fs *Files) proven(ctx context.Context, d blob.Descriptor) fileseal.LeafReader {
	leaves := leafReader{ctx, fs.Cfg.Blobs, d.Root}
	if store, ok := fs.Cfg.Blobs.(provingStore); ok && store.Holds(d) {
		return provenLeaves{leaves, store}
	}
	return leaves
}

// provenLeaves reads the leaves of a blob that the store has already verified.
type provenLeaves struct {
	leafReader
	store provingStore
}

func (l provenLeaves) AppendProven(dst []byte, i int) ([]byte, error) {
	if err := l.ctx.Err(); err != nil {
		return nil, err
	}
	return l.store.AppendLeaf(l.ctx, dst, l.root, i)
}

// Bytes of buffers for one file.
const (
	encryptMemory = 10 << 20
	decryptMemory = 2 << 20
	// unpackMemory is for decompression. It must fit the zstd window, which the sender chooses.
	unpackMemory = 10 << 20
)

func readMemory(packed bool) int64 {
	if packed {
		return decryptMemory + unpackMemory
	}
	return decryptMemory
}

// plainChecks and packedChecks limit how many complete files are verified at once, for
// uncompressed and compressed ("packed") files. These checks must not wait for the node's
// memory budget. Readers of files that are still arriving hold that budget until their file is
// checked, so the two would deadlock.
var plainChecks, packedChecks = make(memory.Slots, 2), make(memory.Slots, 1)

func checkSlots(s fileseal.Seal) memory.Slots {
	if s.Packed {
		return packedChecks
	}
	return plainChecks
}

// A plainFile is an io.ReadCloser that decrypts a file as it is read. Read uses a pipe and a
// goroutine; WriteTo decrypts directly into its writer.
type plainFile struct {
	write func(io.Writer) error // decrypts the file; nil once started
	stop  context.CancelFunc
	r     *io.PipeReader
	w     *io.PipeWriter
}

// newPlainFile returns a plainFile whose content comes from the given function. The function's
// context is cancelled when the reader closes the file or fails.
func newPlainFile(ctx context.Context, packed bool, write func(context.Context, io.Writer) error) *plainFile {
	ctx, stop := context.WithCancel(ctx)
	f := &plainFile{stop: stop, write: func(w io.Writer) error {
		// Memory is reserved only when reading starts. Reserving it may wait, and newPlainFile
		// is called under the user's lock.
		release, err := memory.Hold(ctx, readMemory(packed))
		if err != nil {
			return err
		}
		defer release()
		return write(ctx, ctxWriter{ctx, stop, w})
	}}
	f.r, f.w = io.Pipe()
	return f
}

func (f *plainFile) Read(b []byte) (int, error) {
	if write := f.write; write != nil {
		f.write = nil
		go func() { f.w.CloseWithError(write(f.w)) }()
	}
	return f.r.Read(b)
}

func (f *plainFile) WriteTo(w io.Writer) (int64, error) {
	write := f.write
	if write == nil {
		return io.Copy(w, f.r)
	}
	f.write = nil
	c := &countingWriter{w: w}
	err := write(c)
	f.w.CloseWithError(err)
	return c.n, err
}

func (f *plainFile) Close() error {
	f.stop()
	return f.r.Close()
}

// A ctxWriter fails once its context is done, and cancels the context when a write fails.
type ctxWriter struct {
	ctx  context.Context
	stop context.CancelFunc
	w    io.Writer
}

func (c ctxWriter) Write(b []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := c.w.Write(b)
	if err != nil {
		c.stop()
	}
	return n, err
}

type countingWriter struct {
	w io.Writer
	n int64
}

func (c *countingWriter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.n += int64(n)
	return n, err
}
