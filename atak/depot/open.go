package depot

import "io"

// Reader opens a file of the spool. The caller closes it.
func (s *Spool) Reader(e Entry) (io.ReadCloser, error) {
	f, err := s.open(e)
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(f, 0, e.Size), f}, nil
}
