package fileseal

import (
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// A LeafReader gives the leaves of one blob in any order.
type LeafReader interface {
	ReadLeaf(i int) ([]byte, error)
}

// Proven leaves come from a store that has checked each against the seal's root, in a
// blob of the seal's length: they are not hashed once more. Several goroutines may
// ask for them at once.
type Proven interface {
	LeafReader
	// AppendProven appends leaf i to dst.
	AppendProven(dst []byte, i int) ([]byte, error)
}

// streamLength is the length of the sealed stream with its zeros.
func (s Seal) streamLength() uint64 {
	return s.Blob.Length - uint64(s.Blob.Geometry().Leaves())*identity.SealOverhead
}

// Check reports whether the numbers of a seal fit each other: the stream fits
// the leaves, and the file is at most a hundred times the stream.
func (s Seal) Check() error {
	if err := s.Blob.Check(); err != nil {
		return fmt.Errorf("envelope: file: %v: %w", err, format.ErrMalformed)
	}
	g := s.Blob.Geometry()
	switch {
	case g.LeafLen(g.Leaves()-1) <= identity.SealOverhead:
		return malformed("file: last leaf is empty")
	case s.Stream > s.streamLength():
		return malformed("file: stream longer than its leaves")
	case s.Packed && (s.Stream == 0 || s.Size > maxRatio*s.streamLength()):
		return malformed("file: packed beyond measure")
	case !s.Packed && s.Size != s.Stream:
		return malformed("file: size is not that of the stream")
	}
	return nil
}

// OpenLeaf opens leaf i of a file. The result is good until the buffer that
// holds the leaf is changed. Of a file that is not packed, the plaintext of
// leaf i begins at i times the plaintext of a full leaf and may end in zeros
// beyond the file.
func (s Seal) OpenLeaf(i int, leaf []byte) ([]byte, error) {
	plain, err := s.appendLeaf(nil, s.cipher(), i, leaf)
	if err != nil {
		return nil, err
	}
	return plain, nil
}

// appendLeaf opens a leaf. On error dst is returned as it was.
func (s Seal) appendLeaf(dst []byte, c identity.Cipher, i int, leaf []byte) ([]byte, error) {
	g := s.Blob.Geometry()
	if i < 0 || i >= g.Leaves() || len(leaf) != g.LeafLen(i) {
		return dst, forged(fmt.Sprintf("open leaf %d of %d bytes", i, len(leaf)))
	}
	dst, err := c.AppendOpen(dst, leaf, leafAAD(i, i == g.Leaves()-1))
	if err != nil {
		return dst, forged(fmt.Sprintf("open leaf %d", i))
	}
	return dst, nil
}

// ReadRange returns bytes of a file that is not packed, from offset on, at
// most n; it opens only the leaves it needs.
func (s Seal) ReadRange(leaves LeafReader, offset uint64, n int) ([]byte, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	if s.Packed {
		return nil, fmt.Errorf("envelope: read range of a packed file: %w", format.ErrUnsupported)
	}
	var out []byte
	for n > 0 && offset < s.Size {
		i, skip := int(offset/leafPlain), offset%leafPlain
		leaf, err := leaves.ReadLeaf(i)
		if err != nil {
			return nil, fmt.Errorf("envelope: read leaf %d: %w", i, err)
		}
		plain, err := s.OpenLeaf(i, leaf)
		if err != nil {
			return nil, err
		}
		plain = plain[skip:]
		plain = plain[:min(uint64(len(plain)), uint64(n), s.Size-offset)]
		out = append(out, plain...)
		n, offset = n-len(plain), offset+uint64(len(plain))
	}
	return out, nil
}

// Decrypt opens a file and writes it to w. Every byte written belongs to
// the leaf its seal says, but only nil means that the file is whole and is the
// one of the manifest: write to a temporary file and release it then.
func Decrypt(s Seal, leaves LeafReader, w io.Writer) error {
	if err := s.Check(); err != nil {
		return err
	}
	in := newLeafStream(s, leaves)
	defer in.wait()
	var err error
	if s.Packed {
		err = unpackFile(io.LimitReader(in, int64(s.Stream)), w, s.Size)
	} else {
		err = in.copyN(w, s.Stream)
	}
	if err != nil {
		return fmt.Errorf("envelope: decrypt file: %w", err)
	}
	return in.finish()
}

// unpackFile writes size bytes of a zstd stream; more or fewer are malformed.
func unpackFile(r io.Reader, w io.Writer, size uint64) error {
	d, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return malformed("packed stream")
	}
	defer d.Close()
	out := &faultTap{w: w}
	n, err := io.Copy(out, io.LimitReader(d, int64(size)+1))
	switch {
	case out.err != nil:
		return out.err
	case err != nil:
		return packFault(err)
	case uint64(n) != size:
		return malformed("packed stream has another size")
	}
	return nil
}

// packFault keeps our own errors, which the decoder passes on, and makes its
// own malformed.
func packFault(err error) error {
	for _, class := range []error{format.ErrForged, format.ErrMalformed, errLeaf} {
		if errors.Is(err, class) {
			return err
		}
	}
	return malformed("packed stream")
}

// A faultTap remembers that the destination failed: such an error is not the
// fault of the stream.
type faultTap struct {
	w   io.Writer
	err error
}

func (t *faultTap) Write(b []byte) (n int, err error) {
	n, err = t.w.Write(b)
	if err != nil {
		t.err = err
	}
	return n, err
}

func malformed(what string) error { return fmt.Errorf("envelope: %s: %w", what, format.ErrMalformed) }

func forged(what string) error { return fmt.Errorf("envelope: %s: %w", what, format.ErrForged) }
