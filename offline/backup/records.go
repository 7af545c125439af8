package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
)

// maxPacked bounds a compressed piece. zstd adds a few bytes to what it cannot compress.
const maxPacked = pieceSize + 1<<10

// A recordReader reads the records of format 2, and skips those that are lost.
type recordReader struct {
	in            io.Reader // returns errGap where sectors are lost
	zip           *zstd.Decoder
	packed, plain []byte
}

// openFormat2 returns the records of a backup and its head of kindInfo.
func openFormat2(ctx context.Context, m *medium, password []byte, report *Report) (records, recordHeader, error) {
	h, err := findHeader(m)
	if err != nil {
		return nil, recordHeader{}, err
	}
	key, err := openKey(ctx, password, h.lock)
	if err != nil {
		return nil, recordHeader{}, err
	}
	defer clear(key)
	aead, err := newCipher(key)
	if err != nil {
		return nil, recordHeader{}, err
	}
	raw, err := aead.Open(nil, nonce(0), h.info, nil)
	if err != nil {
		return nil, recordHeader{}, fmt.Errorf("backup: header: %w", ErrDamaged)
	}
	info, err := readInfo(bytes.NewReader(raw))
	if err != nil {
		return nil, recordHeader{}, err
	}
	first, err := newStripe(aead, h)
	if err != nil {
		return nil, recordHeader{}, err
	}
	r, err := newRecordReader(&stripeReader{stripe: first, m: m, report: report})
	return r, info, err
}

func newRecordReader(in io.Reader) (*recordReader, error) {
	zip, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(zstdWindow))
	if err != nil {
		return nil, fmt.Errorf("backup: %w", err)
	}
	return &recordReader{in: in, zip: zip, packed: make([]byte, maxPacked)}, nil
}

func (r *recordReader) close() { r.zip.Close() }

func (r *recordReader) next() (recordHeader, []byte, error) {
	for {
		h, data, err := r.record()
		switch {
		case errors.Is(err, errGap):
		case errors.Is(err, ErrCut):
			return recordHeader{}, nil, io.EOF
		default:
			return h, data, err
		}
	}
}

func (r *recordReader) record() (recordHeader, []byte, error) {
	h, err := readHeader(r.in)
	if err != nil || h.Kind != kindFile {
		return h, nil, err
	}
	if h.Packed <= 0 || h.Packed > maxPacked || h.Offset%pieceSize != 0 {
		return h, nil, fmt.Errorf("backup: entry %.80q: %w", h.Name, ErrDamaged)
	}
	if _, err := io.ReadFull(r.in, r.packed[:h.Packed]); err != nil {
		return h, nil, wrapReadError(err)
	}
	r.plain, err = r.zip.DecodeAll(r.packed[:h.Packed], r.plain[:0])
	if err != nil || int64(len(r.plain)) != min(pieceSize, h.Size-h.Offset) {
		return h, nil, fmt.Errorf("backup: content of %.80q: %w", h.Name, ErrDamaged)
	}
	return h, r.plain, nil
}
