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

// A Writer writes one backup in format 1. Nothing counts before Close has returned nil.
type Writer struct {
	chunks *sealer
	zip    *zstd.Encoder
	files  int
	bytes  int64
}

// Create begins a backup that a password opens. cost is that of the password.
// It writes format 1, which releases 2 and 3 can read but which has no redundancy. Prefer Write.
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
	out := &Writer{chunks: &sealer{w: w, aead: aead}}
	// One goroutine and a small window: a board with 512 MB makes backups too.
	out.zip, err = zstd.NewWriter(out.chunks, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window), zstd.WithLowerEncoderMem(true))
	if err != nil {
		return nil, fmt.Errorf("backup: %w", err)
	}
	return out, out.head(info.head())
}

func (w *Writer) head(h head) error {
	b, err := h.encode()
	if err == nil {
		_, err = w.zip.Write(b)
	}
	return err
}

// Add writes one entry, of a file with its content: exactly Size bytes.
func (w *Writer) Add(e Entry, content io.Reader) error {
	if err := checkName(e.Name); err != nil {
		return err
	}
	h := head{Kind: kindDir, Name: e.Name, Mode: uint32(e.Mode.Perm())}
	if !e.Dir {
		h.Kind, h.Size = kindFile, e.Size
	}
	if err := w.head(h); err != nil {
		return err
	}
	if w.files++; w.files > MaxFiles {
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

// Close writes the end, by which a reader knows that nothing is missing.
func (w *Writer) Close() error {
	return errors.Join(w.head(head{Kind: kindEnd, Files: w.files, Size: w.bytes}), w.zip.Close(), w.chunks.close())
}

// parallelChunks are encrypted at once. A backup uses AES even where that is slow, because
// nobody knows which release, or a machine in FIPS mode, will restore it.
const parallelChunks = 4

// A sealer cuts a stream into chunks and seals each.
type sealer struct {
	w     io.Writer
	aead  cipher.AEAD
	chunk uint64
	buf   []byte
	out   [parallelChunks][]byte
}

func (s *sealer) Write(p []byte) (int, error) {
	total := len(p)
	for len(p) > 0 {
		if len(s.buf) == parallelChunks*chunkSize { // there is more, so it is not the last
			if err := s.flush(0); err != nil {
				return 0, err
			}
		}
		n := min(len(p), parallelChunks*chunkSize-len(s.buf))
		s.buf, p = append(s.buf, p[:n]...), p[n:]
	}
	return total, nil
}

func (s *sealer) flush(last uint32) error {
	chunks := max(1, (len(s.buf)+chunkSize-1)/chunkSize)
	var workers sync.WaitGroup
	for i := range chunks {
		workers.Go(func() {
			plain := s.buf[i*chunkSize : min((i+1)*chunkSize, len(s.buf))]
			length := uint32(len(plain))
			if i == chunks-1 {
				length |= last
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

func (s *sealer) close() error { return s.flush(lastChunk) }
