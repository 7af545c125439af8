package carry

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"outrider/mesh/identity"
)

// frameHeaderSize is the length of a frame's header. A log file is a sequence of frames, each
// of which holds one transaction. The numbers are sizes in bytes:
//
//	length 4 | CRC-32C of the body 4 | CRC-32C of these 8 and the log's number 4 | body
//
// The header has its own checksum, so that a corrupt body loses one transaction and not all
// later ones. That checksum includes the log's number, so that remains of an older log in
// reused sectors are not accepted.
const frameHeaderSize = 12

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// An opLocation is the position of an operation in the logs.
type opLocation struct {
	log    uint32 // number of the log file
	offset int64  // of the frame
	length int    // of the frame, with its header
	op     int    // index of the operation in the frame
}

func headerChecksum(head []byte, log uint32) uint32 {
	sum := crc32.Update(0, castagnoli, head[:8])
	return crc32.Update(sum, castagnoli, binary.BigEndian.AppendUint32(nil, log))
}

// appendFrame appends one transaction to dst, encoded as a frame of the log with the given number.
func appendFrame(dst []byte, log uint32, ops []Op) ([]byte, error) {
	body, err := identity.Marshal(ops)
	if err != nil {
		return dst, fmt.Errorf("carry: encode: %w", err)
	}
	if len(body) > MaxFrame {
		return dst, fmt.Errorf("carry: transaction of %d bytes exceeds %d", len(body), MaxFrame)
	}
	start := len(dst)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(body)))
	dst = binary.BigEndian.AppendUint32(dst, crc32.Checksum(body, castagnoli))
	dst = binary.BigEndian.AppendUint32(dst, headerChecksum(dst[start:], log))
	return append(dst, body...), nil
}

var (
	errBadHeader = errors.New("carry: no frame here")
	errBadBody   = errors.New("carry: frame does not check")
)

// parseBody checks and decodes the body that belongs to head.
func parseBody(head, body []byte) ([]Op, error) {
	if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(head[4:]) {
		return nil, errBadBody
	}
	var ops []Op
	if err := identity.Unmarshal(body, &ops); err != nil {
		return nil, errBadBody
	}
	return ops, nil
}

// bodyLength verifies a frame header and returns the length of the body, or errBadHeader.
func bodyLength(head []byte, log uint32) (int, error) {
	n := binary.BigEndian.Uint32(head)
	if headerChecksum(head, log) != binary.BigEndian.Uint32(head[8:]) || n > MaxFrame {
		return 0, errBadHeader
	}
	return int(n), nil
}

// scan calls visit for every valid transaction of a log, in order. It returns the end offset of
// the last frame and the damage found before that offset. After invalid bytes, it searches for
// the next frame. Invalid bytes at the very end are an interrupted write and do not count as
// damage.
func scan(file io.Reader, log uint32, visit func(opLocation, []Op)) (end int64, lost Damage, err error) {
	r := bufio.NewReaderSize(file, frameHeaderSize+MaxFrame)
	for at, skipped := int64(0), int64(0); ; {
		length, ops, err := peekFrame(r, log)
		switch {
		case errors.Is(err, errBadHeader):
			skipped++
			at++
			_, _ = r.Discard(1) // it was peeked at
			continue
		case errors.Is(err, io.EOF):
			return end, lost, nil
		case err != nil && !errors.Is(err, errBadBody):
			return end, lost, fmt.Errorf("carry: read: %w", err)
		}
		lost.Bytes += skipped
		skipped = 0
		if err != nil {
			lost.Frames++
		} else {
			visit(opLocation{log: log, offset: at, length: length}, ops)
		}
		at += int64(length)
		end = at
		_, _ = r.Discard(length)
	}
}

// peekFrame decodes the next frame of r without consuming it. It returns io.EOF if less than a
// header is left, errBadHeader if the header is invalid or the body is truncated, and
// errBadBody if the body is corrupt.
func peekFrame(r *bufio.Reader, log uint32) (length int, ops []Op, err error) {
	head, err := r.Peek(frameHeaderSize)
	if err != nil {
		return 0, nil, err
	}
	n, err := bodyLength(head, log)
	if err != nil {
		return 0, nil, err
	}
	raw, err := r.Peek(frameHeaderSize + n)
	if errors.Is(err, io.EOF) {
		return 0, nil, errBadHeader
	}
	if err != nil {
		return 0, nil, err
	}
	ops, err = parseBody(raw[:frameHeaderSize], raw[frameHeaderSize:])
	return len(raw), ops, err
}

// readOp reads the operation at the given location from log file f.
func readOp(f *os.File, at opLocation) (Op, error) {
	raw := make([]byte, at.length)
	if _, err := f.ReadAt(raw, at.offset); err != nil {
		return Op{}, fmt.Errorf("carry: read: %w", err)
	}
	if n, err := bodyLength(raw, at.log); err != nil || n != at.length-frameHeaderSize {
		return Op{}, errBadHeader
	}
	ops, err := parseBody(raw[:frameHeaderSize], raw[frameHeaderSize:])
	if err != nil || at.op >= len(ops) {
		return Op{}, errBadBody
	}
	return ops[at.op], nil
}
