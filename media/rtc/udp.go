package rtc

import (
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/ice/v4"

	"outrider/media/rtc/burst"
	"outrider/mesh/egress"
)

// A batch collects pion's socket writes while a room forwards a packet, so that the copies for all
// receivers need few system calls.
type batch struct {
	failed *atomic.Uint64

	mu    sync.Mutex
	holds int // while positive, writes are collected instead of sent at once
	w     burst.Writer
}

func (b *batch) hold() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.holds++
}

func (b *batch) release() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.holds--
	b.flush()
}

func (b *batch) flush() {
	b.w.Flush()
	if b.w.Failed > 0 {
		b.failed.Add(uint64(b.w.Failed))
		b.w.Failed = 0
	}
}

// A batched is a UDP socket that writes through a batch.
type batched struct {
	*coalescingSocket
	from *burst.Reader // pion reads each socket from one goroutine
	to   *batch
}

var _ ice.AddrPortReaderWriter = batched{}

func newBatched(conn *net.UDPConn, to *batch) (batched, error) {
	s, err := newCoalescingSocket(conn)
	if err != nil {
		return batched{}, err
	}
	return batched{s, burst.NewReader(s), to}, nil
}

func (c batched) ReadFromAddrPort(b []byte) (int, netip.AddrPort, error) {
	n, from, err := c.from.Read(b)
	c.load.count(n)
	return n, from, err
}

func (c batched) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := c.ReadFromAddrPort(b)
	return n, net.UDPAddrFromAddrPort(from), err
}

func (c batched) WriteToAddrPort(b []byte, to netip.AddrPort) (int, error) {
	if !egress.Allowed(to.Addr()) {
		return len(b), nil
	}
	c.to.mu.Lock()
	defer c.to.mu.Unlock()
	c.to.w.Add(append(c.to.w.Room(c.RawConn), b...), netip.AddrPortFrom(to.Addr().Unmap(), to.Port()))
	if c.to.holds == 0 {
		c.to.flush()
	}
	return len(b), nil
}

func (c batched) WriteTo(b []byte, to net.Addr) (int, error) {
	if udp, ok := to.(*net.UDPAddr); ok {
		return c.WriteToAddrPort(b, udp.AddrPort())
	}
	return 0, net.InvalidAddrError("not a UDP address")
}

// SetWriteDeadline has nothing to do: a write drops its packet if the socket stays full.
func (batched) SetWriteDeadline(time.Time) error { return nil }
func (batched) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (batched) SetDeadline(time.Time) error      { return errors.ErrUnsupported }
