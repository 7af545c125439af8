package backup

import (
	"bytes"
	"context"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Format 1 has no redundancy. A Scanner still corrects one changed byte in each chunk
// (mend.go), and reads on beyond chunks that are lost inside an attachment (bridge.go).

// format1Start is how every backup in format 1 begins, up to the parameters of its lock.
const (
	format1Start = magic + "\x01\x00\x53" + "OL1"
	format1Lock  = 0x53 // bytes
)

// isFormat1 allows one changed byte, except in the version.
func isFormat1(m *medium) bool {
	start := m.peek(len(format1Start))
	if len(start) < len(format1Start) || start[len(magic)] != version {
		return false
	}
	changed := 0
	for i := range start {
		if start[i] != format1Start[i] {
			changed++
		}
	}
	return changed <= 1
}

// openFormat1 returns the records of a backup and its head of kindInfo.
func openFormat1(ctx context.Context, m *medium, password []byte, report *Report) (records, recordHeader, error) {
	start := make([]byte, len(magic)+3+format1Lock)
	if m.read(start) < len(start) {
		return nil, recordHeader{}, ErrCut
	}
	if !bytes.HasPrefix(start, []byte(format1Start)) {
		copy(start, format1Start)
		report.BadBytes++
	}
	key, err := openKey(ctx, password, start[len(magic)+3:])
	if err != nil {
		return nil, recordHeader{}, err
	}
	defer clear(key)
	chunks := &chunkReader{m: m, report: report, buf: make([]byte, chunkSize)}
	if chunks.aead, err = newCipher(key); err != nil {
		return nil, recordHeader{}, err
	}
	if chunks.mender, err = newMender(key, chunks.aead); err != nil {
		return nil, recordHeader{}, err
	}
	plain, err := newBridge(chunks)
	if err != nil {
		return nil, recordHeader{}, err
	}
	info, err := readInfo(plain)
	if err != nil {
		plain.close()
		if report.Cut {
			return nil, recordHeader{}, ErrCut
		}
		return nil, recordHeader{}, fmt.Errorf("backup: its beginning is lost: %w", ErrDamaged)
	}
	return &format1Reader{plain: plain, entries: &Reader{in: plain}, report: report, buf: make([]byte, pieceSize)}, info, nil
}

// A format1Reader cuts the entries of format 1 into records.
type format1Reader struct {
	plain   *bridge
	entries *Reader
	report  *Report
	stopped bool // nothing more can be read

	entry recordHeader // of the file being read; Offset is that of data
	data  []byte       // read from it, and not yet returned
	other []byte       // the same bytes from the second decoder
	buf   []byte
}

func (r *format1Reader) close() { r.plain.close() }

func (r *format1Reader) next() (recordHeader, []byte, error) {
	for {
		r.advance(r.run(false))
		if n := r.run(true); n > 0 {
			h, data := r.entry, r.data[:n]
			r.advance(n)
			return h, data, nil
		}
		if r.stopped {
			if !r.report.Cut {
				r.report.BadBytes = max(1, r.report.BadBytes)
			}
			return recordHeader{}, nil, io.EOF
		}
		r.plain.other = r.plain.other[:0]
		r.plain.differed = false
		if r.entries.left > 0 {
			n, err := r.entries.Read(r.buf)
			r.data = r.buf[:n]
			r.other = r.plain.other
			r.stopped = err != nil
			continue
		}
		e, err := r.entries.Next()
		switch {
		case r.plain.differed: // a head is lost, and with it the place of all later ones
			r.stopped = true
		case errors.Is(err, io.EOF):
			return recordHeader{Kind: kindEnd}, nil, nil
		case errors.Is(err, ErrLater):
			return recordHeader{}, nil, err
		case err != nil:
			r.stopped = true
		case e.Dir:
			return recordHeader{Kind: kindDir, Name: e.Name, Mode: uint32(e.Mode)}, nil, nil
		default:
			r.entry = recordHeader{Kind: kindFile, Name: e.Name, Mode: uint32(e.Mode), Size: e.Size}
			listed := r.entry
			listed.Kind = kindListed
			return listed, nil, nil
		}
	}
}

// run returns how many bytes at the start of data are all known, or all lost.
func (r *format1Reader) run(known bool) (n int) {
	if known && bytes.Equal(r.data, r.other) {
		return len(r.data)
	}
	for n < len(r.data) && (r.data[n] == r.other[n]) == known {
		n++
	}
	return n
}

func (r *format1Reader) advance(n int) {
	r.data, r.other = r.data[n:], r.other[n:]
	r.entry.Offset += int64(n)
}

// A chunkReader opens the chunks of format 1. All but the last have the same size, so it
// finds each without trusting the length before it.
type chunkReader struct {
	m      *medium
	aead   cipher.AEAD
	mender *mender
	report *Report
	number uint64
	last   bool // no chunk follows
	raw    [4 + chunkSize + tagSize]byte
	buf    []byte
}

// next returns the plaintext of the next chunk, or lost for a chunk of chunkSize that does
// not open. It returns io.EOF if there is nothing more to read.
func (c *chunkReader) next() (plain []byte, lost bool, err error) {
	if c.last {
		return nil, false, io.EOF
	}
	raw := c.raw[:c.m.read(c.raw[:])]
	room := len(raw) - 4 - tagSize
	if room < 0 {
		c.last, c.report.Cut = true, true
		return nil, false, io.EOF
	}
	said, iv := binary.BigEndian.Uint32(raw), nonce(c.number)
	c.number++
	for _, mend := range []bool{false, true} {
		for _, length := range []uint32{said, chunkSize, uint32(room) | lastChunk} {
			size := int(length &^ lastChunk)
			if size > room {
				continue
			}
			sealed, aad := raw[4:4+size+tagSize], binary.BigEndian.AppendUint32(nil, length)
			if mend && !c.mender.mend(iv, sealed, aad) {
				continue
			}
			plain, err := c.aead.Open(c.buf[:0], iv, sealed, aad)
			if err != nil {
				continue
			}
			if mend || length != said {
				c.report.BadBytes++
			}
			c.last = length&lastChunk != 0
			return plain, false, nil
		}
	}
	c.last = room < chunkSize
	if c.last && said != uint32(room)|lastChunk {
		c.report.Cut = true
	} else {
		c.report.BadBytes += int64(len(raw))
	}
	if c.last {
		return nil, false, io.EOF
	}
	return nil, true, nil
}
