package backup

import (
	"bytes"
	"context"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"

	"outrider/mesh/identity"
)

// A Reader reads a backup sequentially. Every byte that it returns is authenticated. The backup
// is known to be complete only once Next has returned io.EOF.
type Reader struct {
	info   Info
	source interface{ Close() } // what Close releases; may be nil
	in     io.Reader            // the decrypted, decompressed stream
	left   int64                // unread bytes of the current entry
	files  int                  // entries read so far
	bytes  int64                // bytes of content read so far
}

// Open begins to read a backup of either format. Format 2 has parity data, and damage that the
// parity repairs is not reported. Any other damage is an error. Use Scan to read what is left
// of a damaged backup.
func Open(ctx context.Context, r io.Reader, password []byte) (*Reader, error) {
	start := make([]byte, len(magic)+3)
	n, err := io.ReadFull(r, start)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, fmt.Errorf("backup: read: %w", err)
	}
	if n < len(start) {
		return nil, ErrNoBackup
	}
	if !bytes.HasPrefix(start, append([]byte(magic), version)) {
		scan, err := Scan(ctx, io.MultiReader(bytes.NewReader(start), r), password)
		if err != nil {
			return nil, err
		}
		return openSequential(scan), nil
	}
	locked := make([]byte, binary.BigEndian.Uint16(start[len(magic)+1:]))
	if len(locked) > maxLockedKey {
		return nil, fmt.Errorf("backup: %w", ErrDamaged)
	}
	if _, err := io.ReadFull(r, locked); err != nil {
		return nil, wrapReadError(err)
	}
	key, err := openKey(ctx, password, locked)
	if err != nil {
		return nil, err
	}
	defer clear(key)
	aead, err := newCipher(key)
	if err != nil {
		return nil, err
	}
	zip, err := zstd.NewReader(&chunkDecrypter{r: r, aead: aead}, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(zstdWindow), zstd.WithDecoderLowmem(true))
	if err != nil {
		return nil, fmt.Errorf("backup: %w", err)
	}
	out, err := newPlainReader(zip)
	if err != nil {
		zip.Close()
		return nil, err
	}
	out.source = zip
	return out, nil
}

// newPlainReader returns a Reader for the decrypted, decompressed stream in.
func newPlainReader(in io.Reader) (*Reader, error) {
	h, err := readInfo(in)
	if err != nil {
		return nil, err
	}
	return &Reader{in: in, info: h.info()}, nil
}

func readInfo(in io.Reader) (recordHeader, error) {
	h, err := readHeader(in)
	if err == nil && (h.Kind != kindInfo || h.Files < 0 || h.Size < 0) {
		err = fmt.Errorf("backup: it does not say what it is: %w", ErrDamaged)
	}
	return h, err
}

// Info returns the backup's metadata.
func (r *Reader) Info() Info { return r.info }

// Close releases the reader's resources. It does not close the underlying file.
func (r *Reader) Close() {
	if r.source != nil {
		r.source.Close()
	}
}

// wrapReadError converts an unexpected end of input into ErrCut, and wraps other read errors.
func wrapReadError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return ErrCut
	}
	for _, known := range []error{ErrCut, ErrDamaged} {
		if errors.Is(err, known) {
			return known
		}
	}
	return fmt.Errorf("backup: read: %w", err)
}

func readHeader(in io.Reader) (h recordHeader, err error) {
	var size [4]byte
	if _, err := io.ReadFull(in, size[:]); err != nil {
		return h, wrapReadError(err)
	}
	n := binary.BigEndian.Uint32(size[:])
	if n > maxHead {
		return h, fmt.Errorf("backup: head of %d bytes: %w", n, ErrDamaged)
	}
	raw := make([]byte, n)
	if _, err := io.ReadFull(in, raw); err != nil {
		return h, wrapReadError(err)
	}
	if err := identity.UnmarshalOpen(raw, &h); err != nil {
		return h, fmt.Errorf("backup: %v: %w", err, ErrDamaged)
	}
	return h, nil
}

// Next advances to the next entry, whose content Read then returns. io.EOF means that the whole
// backup was read and is complete.
func (r *Reader) Next() (Entry, error) {
	if _, err := io.Copy(io.Discard, r); err != nil {
		return Entry{}, err
	}
	h, err := readHeader(r.in)
	if err != nil {
		return Entry{}, err
	}
	switch h.Kind {
	case kindDir, kindFile:
	case kindEnd:
		return Entry{}, r.checkEnd(h)
	default:
		return Entry{}, fmt.Errorf("backup: entry of kind %d: %w", h.Kind, ErrLater)
	}
	if err := checkName(h.Name); err != nil {
		return Entry{}, err
	}
	r.files++
	if r.files > MaxFiles || h.Size < 0 || h.Kind == kindDir && h.Size > 0 {
		return Entry{}, fmt.Errorf("backup: entry %.80q: %w", h.Name, ErrDamaged)
	}
	r.left = h.Size
	return h.entry(), nil
}

// checkEnd compares the end marker's totals with the entries read. It returns io.EOF if they match.
func (r *Reader) checkEnd(h recordHeader) error {
	if h.Files != r.files || h.Size != r.bytes {
		return fmt.Errorf("backup: %d files of %d: %w", r.files, h.Files, ErrDamaged)
	}
	// Read on to the final chunk, whose flag proves that the file was not truncated.
	if n, err := io.Copy(io.Discard, r.in); err != nil {
		return wrapReadError(err)
	} else if n > 0 {
		return fmt.Errorf("backup: more after the end: %w", ErrDamaged)
	}
	return io.EOF
}

// Read reads the content of the entry that Next returned last.
func (r *Reader) Read(p []byte) (int, error) {
	if r.left == 0 {
		return 0, io.EOF
	}
	n, err := r.in.Read(p[:min(int64(len(p)), r.left)])
	r.left, r.bytes = r.left-int64(n), r.bytes+int64(n)
	if err != nil && (r.left > 0 || !errors.Is(err, io.EOF)) {
		return n, wrapReadError(err)
	}
	return n, nil
}

// A chunkDecrypter is an io.Reader that decrypts the output of a chunkEncrypter.
type chunkDecrypter struct {
	r     io.Reader
	aead  cipher.AEAD
	chunk uint64 // number of the next chunk
	buf   []byte // buffer for one chunk
	rest  []byte // unread plaintext in buf
	last  bool   // the final chunk has been decrypted
}

func (o *chunkDecrypter) Read(p []byte) (int, error) {
	for len(o.rest) == 0 {
		if o.last {
			return 0, io.EOF
		}
		if err := o.next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, o.rest)
	o.rest = o.rest[n:]
	return n, nil
}

// next reads and decrypts one chunk into o.rest.
func (o *chunkDecrypter) next() error {
	var size [4]byte
	if _, err := io.ReadFull(o.r, size[:]); err != nil {
		return wrapReadError(err)
	}
	n := binary.BigEndian.Uint32(size[:])
	length := int(n &^ lastChunk)
	if length > chunkSize {
		return ErrDamaged
	}
	if o.buf == nil {
		o.buf = make([]byte, chunkSize+o.aead.Overhead())
	}
	sealed := o.buf[:length+o.aead.Overhead()]
	if _, err := io.ReadFull(o.r, sealed); err != nil {
		return wrapReadError(err)
	}
	plain, err := o.aead.Open(sealed[:0], nonce(o.chunk), sealed, size[:])
	if err != nil {
		return ErrDamaged
	}
	o.chunk = o.chunk + 1
	o.rest = plain
	o.last = n&lastChunk != 0
	return nil
}
