package rtsp

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"outrider/atak/stream"
	"outrider/mesh/egress"
)

const (
	maxConns       = 256
	maxConnsOfHost = 40 // one machine may relay all cameras

	// Limits of a connection without a stream.
	setupTime  = 20 * time.Second
	setupBytes = 64 << 10

	background = 8 << 2 // DSCP CS1, which Wi-Fi sends after other traffic
)

func listen(_, addr string) (net.Listener, error) {
	conf := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { // connections inherit these; one may not apply to the address family
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_TOS, background)
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_TCLASS, background)
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, 32<<10) // writes block soon when the link is full
		})
	}}
	l, err := egress.Listen(context.Background(), conf, addr)
	if err != nil {
		return nil, err
	}
	return listener{stream.Guard(l, maxConns, maxConnsOfHost, func() {})}, nil
}

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return newConn(c), nil
}

// A conn has limited time and bytes while it carries no stream.
type conn struct {
	net.Conn
	timeout   *time.Timer
	unlimited atomic.Bool
	read      atomic.Int64
	writing   stopwatch
}

func newConn(c net.Conn) *conn {
	return &conn{Conn: c, timeout: time.AfterFunc(setupTime, func() { c.Close() })}
}

func (c *conn) streaming(on bool) {
	c.unlimited.Store(on)
	if on {
		c.timeout.Stop()
	} else {
		c.timeout.Reset(setupTime)
	}
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.unlimited.Load() && c.read.Add(int64(n)) > setupBytes {
		return 0, errRefused
	}
	return n, err
}

func (c *conn) Write(b []byte) (int, error) {
	c.writing.add(1)
	defer c.writing.add(-1)
	return c.Conn.Write(b)
}

func (c *conn) Close() error {
	c.timeout.Stop()
	return c.Conn.Close()
}
