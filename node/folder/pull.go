package folder

import (
	"cmp"
	"io"
	"iter"
)

// Pulled returns a reader for the output of the function produce. Unlike with a pipe, produce
// runs only during Read, so whatever it reads from is not touched before the first Read or
// after Close. Close also closes the given Closer, unless that is nil.
func Pulled(produce func(io.Writer) error, source io.Closer) io.ReadCloser {
	p := &puller{source: source}
	p.next, p.stop = iter.Pull(func(yield func([]byte) bool) { p.err = produce(&yielder{yield: yield}) })
	return p
}

// A puller is the reader that Pulled returns. It runs the producing function as a coroutine.
type puller struct {
	next   func() ([]byte, bool)
	stop   func()
	source io.Closer
	rest   []byte // output that has not been read yet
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

// A yielder is the writer that hands the producing function's output to a puller.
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
