package backup

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
)

// headerStripes are the stripes of format 2 that are preceded by a copy of the header.
// They are few, because destroying a node has to overwrite each.
var headerStripes = []int64{0, 1, 4, 16}

// headerOffset is the position in the file of the i-th copy of the header.
func headerOffset(i int) int64 { return int64(i)*sectorSize + headerStripes[i]*stripeSize }

// A header is the first sector of a backup in format 2. Its checksum tells damage from a
// wrong password. It needs no authentication, because both fields are sealed.
type header struct {
	lock []byte // the backup's key under the password
	info []byte // a head of kindInfo under that key
}

const headerFields = len(magic) + 1 + 4 // offset of the fields, after version and checksum

func (h header) encode() ([]byte, error) {
	var fields []byte
	for _, f := range [][]byte{h.lock, h.info} {
		fields = append(binary.BigEndian.AppendUint16(fields, uint16(len(f))), f...)
	}
	if headerFields+len(fields) > sectorSize {
		return nil, fmt.Errorf("backup: a header of %d bytes exceeds %d", headerFields+len(fields), sectorSize)
	}
	out := binary.BigEndian.AppendUint32(append([]byte(magic), stripedVersion), crc32.ChecksumIEEE(fields))
	out = append(out, fields...)
	return append(out, make([]byte, sectorSize-len(out))...), nil
}

func parseHeader(sector []byte) (h header, ok bool) {
	if len(sector) != sectorSize || !bytes.HasPrefix(sector, append([]byte(magic), stripedVersion)) {
		return h, false
	}
	rest := sector[headerFields:]
	for _, f := range []*[]byte{&h.lock, &h.info} {
		if len(rest) < 2 {
			return h, false
		}
		end := 2 + int(binary.BigEndian.Uint16(rest))
		if end > len(rest) {
			return h, false
		}
		*f, rest = slices.Clone(rest[2:end]), rest[end:]
	}
	return h, crc32.ChecksumIEEE(sector[headerFields:sectorSize-len(rest)]) == binary.BigEndian.Uint32(sector[headerFields-4:])
}

// findHeader returns the first intact copy of the header. It consumes nothing, and so
// holds up to 8 MiB if the first copies are damaged.
func findHeader(m *medium) (header, error) {
	for i := range headerStripes {
		at := int(headerOffset(i))
		start := m.peek(at + sectorSize)
		if h, ok := parseHeader(start[min(at, len(start)):]); ok {
			return h, nil
		}
	}
	start := m.peek(sectorSize)
	switch {
	case m.failure() != nil:
		return header{}, m.failure()
	case len(start) <= len(magic) || !bytes.HasPrefix(start, []byte(magic)):
		return header{}, ErrNoBackup
	case start[len(magic)] != version && start[len(magic)] != stripedVersion:
		return header{}, ErrLater
	case len(start) < sectorSize:
		return header{}, ErrCut
	}
	return header{}, fmt.Errorf("backup: no copy of the header is intact: %w", ErrDamaged)
}

// Is tells whether a file is a backup, even one whose beginning is damaged.
func Is(r io.Reader) bool {
	m := &medium{ctx: context.Background(), r: r}
	if string(m.peek(len(magic))) == magic || isFormat1(m) {
		return true
	}
	_, err := findHeader(m)
	return err == nil
}

// Spoil overwrites every copy of a backup's sealed key, so that no password opens the
// file again. The caller syncs it.
func Spoil(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	zeros := make([]byte, 64<<10)
	for i := range slices.Backward(headerStripes) { // if it is interrupted, the file is still known as a backup
		if at := headerOffset(i); at < info.Size() {
			if _, err := f.WriteAt(zeros[:min(int64(len(zeros)), info.Size()-at)], at); err != nil {
				return err
			}
		}
	}
	return nil
}
