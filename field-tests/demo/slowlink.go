package main

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"

	"golang.org/x/time/rate"
)

const (
	// linkRate slows the unit's links to 1 Mb/s, so that a file's progress can be watched.
	linkRate = 125_000 // bytes a second
	// linkBuffer is small, because a text cannot overtake file data that the proxy has accepted.
	linkBuffer = 16 << 10
)

// A slowLink is a TCP proxy that limits each direction of each connection to linkRate. Unlike
// core.Backhaul it buffers little, and keeps its rate on a busy machine.
type slowLink struct {
	listener  net.Listener
	unlimited atomic.Bool  // removes the limit
	carried   atomic.Int64 // bytes, in both directions
}

// listenSlowLink forwards connections from one address to another, until its listener is closed.
func listenSlowLink(ctx context.Context, from, to string) (*slowLink, error) {
	config := net.ListenConfig{Control: shrinkBuffer}
	listener, err := config.Listen(ctx, "tcp", from)
	if err != nil {
		return nil, err
	}
	l := &slowLink{listener: listener}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go l.forward(client, to)
		}
	}()
	return l, nil
}

// shrinkBuffer also sets a network's segment size, since one of loopback would not fit the buffer.
func shrinkBuffer(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		// If these fail, texts are only slower.
		_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, linkBuffer)
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1460)
	})
}

func (l *slowLink) forward(client net.Conn, to string) {
	dialer := net.Dialer{Control: shrinkBuffer}
	server, err := dialer.Dial("tcp", to)
	if err != nil {
		client.Close()
		return
	}
	go l.copy(server, client)
	l.copy(client, server)
}

// copy closes dst when it ends, which also ends the other direction.
func (l *slowLink) copy(dst, src net.Conn) {
	defer dst.Close()
	limiter := rate.NewLimiter(linkRate, linkRate)
	buf := make([]byte, linkBuffer)
	for {
		n, err := src.Read(buf)
		if err != nil {
			return
		}
		if !l.unlimited.Load() {
			_ = limiter.WaitN(context.Background(), n) // n is below the burst, so it cannot fail
		}
		l.carried.Add(int64(n))
		if _, err := dst.Write(buf[:n]); err != nil {
			return
		}
	}
}
