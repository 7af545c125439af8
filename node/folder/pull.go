package folder

import (
	"cmp"
	"io"
	"iter"
)

// Pulled returns a reader for the output of write. Unlike with a pipe, write runs only during Read,
// so its own source is not touched before the first Read or after Close. Close also closes source,
// unless that is nil.
func Pulled(write func(io.Writer) error, source io.Closer) io.ReadCloser {
	p := &puller{source: source}
	p.next, p.stop = iter.Pull(func(yield func([]byte) bool) { p.err = write(&yielder{yield: yield}) })
	return p
}

type puller struct {
	next   func() ([]byte, bool)
	stop   func()
	source io.Closer
	rest   []byte
	err    error
}

func (p *puller) Read(b []byte) (int, error) {
	for more := true; len(p.rest) == 0; {
		p.rest, more = p.next()
		if !more {
			return 0, cmp.Or(p.err, io.EOF)
		}
	}
	n := copy(b, p.rest)
	p.rest = p.rest[n:]
	return n, nil
}

func (p *puller) Close() error {
	p.stop()
	if p.source == nil {
		return nil
	}
	return p.source.Close()
}

type yielder struct {
	yield  func([]byte) bool
	closed bool
}

func (y *yielder) Write(b []byte) (int, error) {
	y.closed = y.closed || !y.yield(b)
	if y.closed {
		return 0, io.ErrClosedPipe
	}
	return len(b), nil
}
