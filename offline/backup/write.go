package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/klauspost/compress/zstd"

	"outrider/mesh/identity/kdf"
)

// pieceSize is how much of a file is compressed together, and so the least that damage
// beyond repair costs.
const pieceSize = 64 << 10

// A Source is a file or folder to be written to a backup.
type Source struct {
	Entry
	// Essential entries are written at the start of the backup and again at its end. Open
	// must give the same bytes both times. Folders are always essential.
	Essential bool
	// Open gives the content of a file. If the error wraps fs.ErrNotExist, a file that is
	// not essential is left out, and does not count as lost.
	Open func() (io.ReadCloser, error)
}

// head returns the recordHeader of a folder, or one of the given kind for a file.
func (s Source) head(kind uint8) recordHeader {
	h := recordHeader{Kind: kind, Name: s.Name, Mode: uint32(s.Mode.Perm()), Size: s.Size, Essential: s.Essential}
	if s.Dir {
		h.Kind = kindDir
		h.Size = 0
		h.Essential = true
	}
	return h
}

// MaxSize is an upper bound for the size of a backup of the sources.
func MaxSize(sources []Source) int64 {
	const overhead = 128 // of a record, besides its name and content
	var stream int64
	for _, s := range sources {
		h := s.head(kindFile)
		record := int64(len(s.Name)) + overhead
		content := h.Size + (1+h.Size/pieceSize)*record
		if h.Essential {
			content *= 2
		}
		stream += 2*record + content
	}
	return (2+stream/(dataSectors*shardSpace))*stripeSize + int64(len(headerStripes))*sectorSize
}

// Write writes a backup in format 2, which survives damage. cost is that of the password.
// Folders must come before what is in them. Info.Files and Info.Bytes are counted here.
func Write(ctx context.Context, w io.Writer, password []byte, cost kdf.Params, info Info, sources []Source) error {
	about, err := describe(info, sources)
	if err != nil {
		return err
	}
	aead, lock, err := newKey(ctx, password, cost)
	if err != nil {
		return err
	}
	first, err := newStripe(aead, header{lock: lock, info: aead.Seal(nil, nonce(0), about, nil)})
	if err != nil {
		return err
	}
	zip, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(pieceSize), zstd.WithEncoderCRC(false))
	if err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	out := &recordWriter{ctx: ctx, out: &stripeWriter{stripe: first, w: w}, zip: zip, plain: make([]byte, pieceSize), gone: map[string]bool{}}
	return out.all(sources)
}

// describe checks the sources against the limits, and returns the head of kindInfo.
func describe(info Info, sources []Source) ([]byte, error) {
	h := info.header()
	h.Files, h.Size = len(sources), 0
	names := 0
	for _, s := range sources {
		if err := checkName(s.Name); err != nil {
			return nil, err
		}
		entry := s.head(kindFile)
		if entry.Essential {
			h.Essentials++
		}
		h.Size += entry.Size
		names += len(s.Name)
	}
	if len(sources) > MaxFiles || names > maxNames {
		return nil, fmt.Errorf("backup: more than %d files, or more than %d MiB of names", MaxFiles, maxNames>>20)
	}
	return h.encode()
}

// A recordWriter turns sources into the records of format 2.
type recordWriter struct {
	ctx           context.Context
	out           *stripeWriter
	zip           *zstd.Encoder
	plain, packed []byte
	gone          map[string]bool // files that were deleted before their turn
}

func (w *recordWriter) all(sources []Source) error {
	if err := w.essentials(sources); err != nil {
		return err
	}
	if err := w.contents(sources, false); err != nil {
		return err
	}
	if err := w.out.flush(); err != nil { // the two copies share no stripe
		return err
	}
	if err := w.essentials(sources); err != nil {
		return err
	}
	if err := w.record(recordHeader{Kind: kindEnd}, nil); err != nil {
		return err
	}
	return w.out.flush()
}

// essentials writes the folders and the list of all files, and then the essential files.
func (w *recordWriter) essentials(sources []Source) error {
	for _, s := range sources {
		h := s.head(kindListed)
		if w.gone[s.Name] {
			h.Kind = kindGone
		}
		if err := w.record(h, nil); err != nil {
			return err
		}
	}
	return w.contents(sources, true)
}

// contents writes either the essential files or the others. Empty files are only listed.
func (w *recordWriter) contents(sources []Source, essential bool) error {
	for _, s := range sources {
		if s.Dir || s.Size == 0 || s.Essential != essential {
			continue
		}
		if err := w.content(s); err != nil {
			return err
		}
	}
	return nil
}

func (w *recordWriter) content(s Source) error {
	in, err := s.Open()
	if errors.Is(err, fs.ErrNotExist) && !s.Essential {
		w.gone[s.Name] = true
		return w.record(s.head(kindGone), nil)
	}
	if err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	defer in.Close()
	for h := s.head(kindFile); h.Offset < s.Size; h.Offset += pieceSize {
		piece := w.plain[:min(pieceSize, s.Size-h.Offset)]
		_, err := io.ReadFull(in, piece)
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return fmt.Errorf("backup: read the %d bytes of %s: %w", s.Size, s.Name, err)
		}
		w.packed = w.zip.EncodeAll(piece, w.packed[:0])
		if err := w.record(h, w.packed); err != nil {
			return err
		}
	}
	return nil
}

func (w *recordWriter) record(h recordHeader, packed []byte) error {
	if err := w.ctx.Err(); err != nil {
		return err
	}
	h.Packed = len(packed)
	raw, err := h.encode()
	if err != nil {
		return err
	}
	return w.out.record(raw, packed)
}
