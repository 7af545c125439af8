// Package pipe is a convergence layer (a mesh transport) over a byte stream that the caller has
// opened and trusts, such as a Unix socket to the node's operator. Each frame is prefixed with
// its length as a uvarint. The package authenticates nobody. Start with New.
package pipe

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

const (
	maxLengthSize = binary.MaxVarintLen32
	// batch is the number of buffered bytes at which Hold flushes.
	batch = 128 << 10
	// linger is how long sent data may take to drain after Close.
	linger = 3 * time.Second
)

// A Conn is a stream that supports half-close, such as *net.UnixConn or *net.TCPConn.
type Conn interface {
	net.Conn
	CloseWrite() error
}

// A Link is a cla.Link over one end of a Conn.
type Link struct {
	conn   Conn
	peer   identity.NodeID
	info   cla.Info
	in     *bufio.Reader
	out    []byte // frames buffered by Hold
	tx, rx atomic.Uint64
	closed chan struct{}
	once   sync.Once
}

var (
	_ cla.Link    = (*Link)(nil)
	_ cla.Batcher = (*Link)(nil)
)

// New returns a Link over conn. If buffered is not nil, the Link reads from it instead of conn.
// Pass it when some of the stream has already been read into a buffer.
func New(conn Conn, buffered io.Reader, peer identity.NodeID, info cla.Info) *Link {
	if buffered == nil {
		buffered = conn
	}
	if c, ok := conn.(*net.UnixConn); ok {
		_ = c.SetWriteBuffer(8 * batch) // the system may cap this
	}
	return &Link{conn: conn, peer: peer, info: info, in: bufio.NewReaderSize(buffered, max(batch, maxLengthSize+cla.MaxFrame)), closed: make(chan struct{})}
}

// Peer returns the peer given to New.
func (l *Link) Peer() identity.NodeID { return l.peer }

// Info returns the info given to New.
func (l *Link) Info() cla.Info { return l.info }

// Counters implements cla.Link.
func (l *Link) Counters() (tx, rx uint64) { return l.tx.Load(), l.rx.Load() }

// Send implements cla.Link. If ctx ends during the write, the link is closed.
func (l *Link) Send(ctx context.Context, frame []byte) error {
	if err := l.Hold(ctx, frame); err != nil {
		return err
	}
	return l.Flush(ctx)
}

// Hold implements cla.Batcher: it buffers the frame until Flush, or until the buffer is full.
func (l *Link) Hold(ctx context.Context, frame []byte) error {
	if len(frame) == 0 || len(frame) > cla.MaxFrame {
		return cla.ErrFrameSize
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	l.out = append(binary.AppendUvarint(l.out, uint64(len(frame))), frame...)
	if len(l.out) < batch {
		return nil
	}
	return l.Flush(ctx)
}

// Flush implements cla.Batcher.
func (l *Link) Flush(ctx context.Context) error {
	if len(l.out) == 0 {
		return nil
	}
	stop := context.AfterFunc(ctx, func() { _ = l.conn.SetWriteDeadline(time.Unix(1, 0)) })
	defer stop()
	n, err := l.conn.Write(l.out)
	l.out = l.out[:0]
	l.tx.Add(uint64(n))
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		l.Close()
		return ctx.Err()
	}
	return l.fail(err)
}

// Recv implements cla.Link.
func (l *Link) Recv(ctx context.Context) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	woken := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(woken)
		_ = l.conn.SetReadDeadline(time.Unix(1, 0))
	})
	frame, err := l.read()
	if !stop() {
		<-woken
		_ = l.conn.SetReadDeadline(time.Time{}) // a partly read frame stays buffered for the next call
	}
	switch {
	case err == nil:
		return frame, nil
	case ctx.Err() != nil && isTimeout(err):
		return nil, ctx.Err()
	}
	return nil, l.fail(err)
}

func (l *Link) read() ([]byte, error) {
	select {
	case <-l.closed:
		return nil, cla.ErrClosed
	default:
	}
	n, width, err := l.length()
	if err != nil {
		return nil, err
	}
	raw, err := l.in.Peek(width + n)
	if err != nil {
		return nil, err
	}
	frame := append([]byte(nil), raw[width:]...)
	_, _ = l.in.Discard(len(raw)) // it is in the buffer
	l.rx.Add(uint64(len(raw)))
	return frame, nil
}

// length peeks at the next frame's length, and returns it with the size of its encoding.
func (l *Link) length() (n, width int, err error) {
	for width = 1; width <= maxLengthSize; width++ {
		raw, err := l.in.Peek(width)
		if err != nil {
			return 0, 0, err
		}
		if v, w := binary.Uvarint(raw); w > 0 && v > 0 && v <= cla.MaxFrame {
			return int(v), w, nil
		} else if w != 0 {
			break
		}
	}
	return 0, 0, fmt.Errorf("pipe: %w", cla.ErrFrameSize)
}

func isTimeout(err error) bool {
	var t net.Error
	return errors.As(err, &t) && t.Timeout()
}

// fail closes the link because of err, and returns the error to report.
func (l *Link) fail(err error) error {
	l.Close()
	if errors.Is(err, cla.ErrFrameSize) {
		return err
	}
	return cla.ErrClosed
}

// Close implements cla.Link. It closes the sending direction at once, and the stream when the
// other end has closed too, or after linger.
func (l *Link) Close() error {
	l.once.Do(func() {
		close(l.closed)
		_ = l.conn.SetDeadline(time.Unix(1, 0)) // interrupts blocked calls
		if l.conn.CloseWrite() != nil {
			l.conn.Close()
			return
		}
		go func() {
			defer l.conn.Close()
			_ = l.conn.SetReadDeadline(time.Now().Add(linger))
			_, _ = io.Copy(io.Discard, l.conn)
		}()
	})
	return nil
}
