package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"
)

// sectorSize is the least that a disk loses at once.
const sectorSize = 4096

// A medium reads a backup file from start to end. If the file can seek, a sector that
// the disk cannot read is returned as zeros, which then fail authentication.
//
// Only io.EOF is the end of the file. Any other error, such as a broken upload, says
// nothing about the backup and must not be taken for a cut-off end.
type medium struct {
	ctx   context.Context
	r     io.Reader
	at    int64  // bytes taken from r
	ahead []byte // peeked, and not yet read
	err   error  // io.EOF, or why reading stopped
}

// failure returns the error that stopped reading before the end of the file.
func (m *medium) failure() error {
	if m.err == nil || m.err == io.EOF {
		return nil
	}
	return fmt.Errorf("backup: read: %w", m.err)
}

// peek returns the next n bytes, or fewer at the end, without consuming them.
func (m *medium) peek(n int) []byte {
	if have := len(m.ahead); have < n {
		m.ahead = slices.Grow(m.ahead, n-have)[:n]
		m.ahead = m.ahead[:have+m.fill(m.ahead[have:])]
	}
	return m.ahead[:min(n, len(m.ahead))]
}

// read fills p, and returns less than len(p) only at the end or after a failure.
func (m *medium) read(p []byte) int {
	n := copy(p, m.ahead)
	m.ahead = m.ahead[n:]
	if len(m.ahead) == 0 {
		m.ahead = nil
	}
	return n + m.fill(p[n:])
}

func (m *medium) fill(p []byte) (n int) {
	bySector := false // one bad sector can fail a long read as a whole
	for n < len(p) && m.err == nil {
		m.err = m.ctx.Err()
		if m.err != nil {
			break
		}
		part := p[n:]
		if bySector {
			part = part[:min(len(part), sectorSize-int(m.at%sectorSize))]
		}
		got, err := m.r.Read(part)
		seeker, canSeek := m.r.(io.Seeker)
		switch {
		case !canSeek || !unreadable(err):
			m.err = err
		case bySector && got == 0:
			got, m.err = skip(seeker, len(part))
			clear(part[:got])
		default:
			bySector = true
		}
		n += got
		m.at += int64(got)
	}
	return n
}

// unreadable reports whether err comes from a bad sector or a file system's checksum.
func unreadable(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG) || errors.Is(err, syscall.EUCLEAN)
}

// skip advances by n bytes, but not beyond the end.
func skip(s io.Seeker, n int) (int, error) {
	from, err := s.Seek(0, io.SeekCurrent)
	if err != nil {
		return 0, err
	}
	end, err := s.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, err
	}
	if from >= end {
		return 0, io.EOF
	}
	to := min(end, from+int64(n))
	_, err = s.Seek(to, io.SeekStart)
	return int(to - from), err
}
