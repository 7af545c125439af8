package backup

import (
	"bytes"
	"io"
)

// A sequential presents a Scanner's pieces as the plain stream of format 1, so that a
// Reader reads both formats. It fails at the first piece that is missing or out of order.
type sequential struct {
	scan  *Scanner
	buf   bytes.Buffer
	entry Entry        // whose content is being read
	at    int64        // bytes of it so far
	end   recordHeader // counts what was read
	done  bool
}

func openSequential(scan *Scanner) *Reader {
	s := &sequential{scan: scan, end: recordHeader{Kind: kindEnd}}
	return &Reader{info: scan.Info(), in: s, source: scan}
}

func (s *sequential) Read(p []byte) (int, error) {
	for s.buf.Len() == 0 && !s.done {
		if err := s.fill(); err != nil {
			return 0, err
		}
	}
	return s.buf.Read(p)
}

func (s *sequential) fill() error {
	p, err := s.scan.Next()
	switch {
	case err == io.EOF:
		if r := s.scan.Report(); !r.complete() {
			return r.Err()
		}
		s.done = true
		return s.put(s.end)
	case err != nil:
		return err
	case s.at == s.entry.Size:
		s.entry, s.at = p.Entry, 0
		s.end.Files++
		s.end.Size += p.Size
		if err := s.put(Source{Entry: p.Entry}.head(kindFile)); err != nil {
			return err
		}
	}
	if p.Entry != s.entry || p.Offset != s.at {
		return ErrDamaged
	}
	s.at += int64(len(p.Data))
	s.buf.Write(p.Data)
	return nil
}

func (s *sequential) put(h recordHeader) error {
	raw, err := h.encode()
	s.buf.Write(raw)
	return err
}
