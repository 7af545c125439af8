package backup

import (
	"context"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"

	"outrider/mesh/identity/kdf"
)

// A Writer writes one backup in format 1, a single compressed and encrypted stream. The backup
// is valid only after Close has returned nil.
type Writer struct {
	chunks *chunkEncrypter
	zip    *zstd.Encoder
	files  int   // entries written so far
	bytes  int64 // bytes of content written so far
}

// Create starts a backup that is encrypted with password. cost sets the work of the password
// hash. Create writes format 1, which releases 2 and 3 can read but which has no redundancy.
// Prefer Write.
func Create(ctx context.Context, w io.Writer, password []byte, cost kdf.Params, info Info) (*Writer, error) {
	aead, locked, err := newKey(ctx, password, cost)
	if err != nil {
		return nil, err
	}
	start := append([]byte(magic), version)
	start = binary.BigEndian.AppendUint16(start, uint16(len(locked)))
	if _, err := w.Write(append(start, locked...)); err != nil {
		return nil, fmt.Errorf("backup: write: %w", err)
	}
	out := &Writer{chunks: &chunkEncrypter{w: w, aead: aead}}
	// Use one goroutine and a small window, so that this works on a machine with 512 MB.
	out.zip, err = zstd.NewWriter(out.chunks, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(zstdWindow), zstd.WithLowerEncoderMem(true))
	if err != nil {
		return nil, fmt.Errorf("backup: %w", err)
	}
	return out, out.writeHeader(info.header())
}

func (w *Writer) writeHeader(h recordHeader) error {
	b, err := h.encode()
	if err == nil {
		_, err = w.zip.Write(b)
	}
	return err
}

// Add writes one entry. For a file, it reads exactly e.Size bytes from content.
func (w *Writer) Add(e Entry, content io.Reader) error {
	if err := checkName(e.Name); err != nil {
		return err
	}
	h := recordHeader{Kind: kindDir, Name: e.Name, Mode: uint32(e.Mode.Perm())}
	if !e.Dir {
		h.Kind, h.Size = kindFile, e.Size
	}
	if err := w.writeHeader(h); err != nil {
		return err
	}
	w.files++
	if w.files > MaxFiles {
		return fmt.Errorf("backup: more than %d files", MaxFiles)
	}
	if e.Dir {
		return nil
	}
	n, err := io.Copy(w.zip, io.LimitReader(content, e.Size))
	if err == nil && n != e.Size {
		err = fmt.Errorf("%s has %d bytes, it had %d: %w", e.Name, n, e.Size, io.ErrUnexpectedEOF)
	}
	if err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	w.bytes += n
	return nil
}

// Close writes the end marker, which tells a reader that nothing is missing.
func (w *Writer) Close() error {
	return errors.Join(w.writeHeader(recordHeader{Kind: kindEnd, Files: w.files, Size: w.bytes}), w.zip.Close(), w.chunks.close())
}

// parallelChunks is how many chunks are encrypted concurrently. Backups use AES even on
// machines where it is slow, because any release, or a machine in FIPS mode, must be able to
// restore them.
const parallelChunks = 4

// A chunkEncrypter is an io.Writer that splits a stream into chunks and encrypts each.
type chunkEncrypter struct {
	w     io.Writer
	aead  cipher.AEAD
	chunk uint64                 // number of the next chunk
	buf   []byte                 // plaintext that is not yet encrypted
	out   [parallelChunks][]byte // reusable buffers for the encrypted chunks
}

func (s *chunkEncrypter) Write(p []byte) (int, error) {
	total := len(p)
	for len(p) > 0 {
		if len(s.buf) == parallelChunks*chunkSize { // more data follows, so none of these is the last chunk
			if err := s.flush(0); err != nil {
				return 0, err
			}
		}
		n := min(len(p), parallelChunks*chunkSize-len(s.buf))
		s.buf = append(s.buf, p[:n]...)
		p = p[n:]
	}
	return total, nil
}

// flush encrypts and writes the buffered chunks. finalFlag is lastChunk at the end of the
// stream, and otherwise 0.
func (s *chunkEncrypter) flush(finalFlag uint32) error {
	chunks := max(1, (len(s.buf)+chunkSize-1)/chunkSize)
	var workers sync.WaitGroup
	for i := range chunks {
		workers.Go(func() {
			plain := s.buf[i*chunkSize : min((i+1)*chunkSize, len(s.buf))]
			length := uint32(len(plain))
			if i == chunks-1 {
				length |= finalFlag
			}
			head := binary.BigEndian.AppendUint32(s.out[i][:0], length)
			s.out[i] = s.aead.Seal(head, nonce(s.chunk+uint64(i)), plain, head)
		})
	}
	workers.Wait()
	s.chunk, s.buf = s.chunk+uint64(chunks), s.buf[:0]
	for _, out := range s.out[:chunks] {
		if _, err := s.w.Write(out); err != nil {
			return err
		}
	}
	return nil
}

func (s *chunkEncrypter) close() error { return s.flush(lastChunk) }
