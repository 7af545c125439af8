package rtc

import (
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/pion/ice/v4"

	"outrider/media/rtc/burst"
)

// A batch gathers what the library writes while a room forwards a packet, so that the
// copies for all receivers take few system calls.
type batch struct {
	failed *atomic.Uint64

	mu    sync.Mutex
	holds int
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
	if b.w.Flush(); b.w.Failed > 0 {
		b.failed.Add(uint64(b.w.Failed))
		b.w.Failed = 0
	}
}

// A batched socket writes through a batch.
type batched struct {
	*net.UDPConn
	raw  syscall.RawConn
	from *burst.Reader // the library reads a socket in one goroutine
	to   *batch
}

var _ ice.AddrPortReaderWriter = batched{}

func (c batched) ReadFromAddrPort(b []byte) (int, netip.AddrPort, error) {
	return c.from.Read(b)
}

func (c batched) WriteToAddrPort(b []byte, to netip.AddrPort) (int, error) {
	c.to.mu.Lock()
	defer c.to.mu.Unlock()
	c.to.w.Add(append(c.to.w.Room(c.raw), b...), netip.AddrPortFrom(to.Addr().Unmap(), to.Port()))
	if c.to.holds == 0 {
		c.to.flush()
	}
	return len(b), nil
}

func (c batched) WriteTo(b []byte, to net.Addr) (int, error) {
	if udp, ok := to.(*net.UDPAddr); ok {
		return c.WriteToAddrPort(b, udp.AddrPort())
	}
	return c.UDPConn.WriteTo(b, to)
}
