package inflight

import (
	"errors"
	"net"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The kernel does not signal acknowledgements, so a full Socket is asked again after a part of
// its round trip, or of the time without progress, within these bounds.
const (
	minPause           = time.Millisecond
	maxPause           = 50 * time.Millisecond
	pausesPerRoundTrip = 8
)

// clampEvery is how often the receive window is set. The kernel lifts the limit whenever it grows its buffer.
const clampEvery = 25 * time.Millisecond

// A Socket measures a TCP connection by the kernel's counters. It sees the path only as far as
// the next proxy that ends TCP. A nil Socket limits nothing. It is safe for concurrent use.
type Socket struct {
	raw syscall.RawConn

	mu             sync.Mutex
	sent, received counter
	drain          drain
}

// A drain holds bulk data back once in DrainEvery, until the bytes that were then in flight are
// acknowledged. It does not wait for an empty queue, which urgent data could prevent for ever.
type drain struct {
	endedAt time.Time
	until   uint64 // the total of acknowledged bytes that ends it; 0 between drains
}

func (d *drain) holds(now time.Time, acknowledged uint64, unacknowledged int) bool {
	complete := d.until != 0 && acknowledged >= d.until
	switch {
	case complete || unacknowledged == 0:
		*d = drain{endedAt: now}
	case d.until == 0 && now.Sub(d.endedAt) >= DrainEvery:
		d.until = acknowledged + uint64(unacknowledged)
	}
	return d.until != 0
}

// A counter feeds a Meter from a total that is read from time to time.
type counter struct {
	Meter
	total           uint64
	readAt, grownAt time.Time
}

func (c *counter) limit(total uint64, roundTrip time.Duration) int {
	now := time.Now()
	if total > c.total {
		c.Delivered(c.readAt, now, int(total-c.total))
		c.total = total
		c.grownAt = now
	}
	c.readAt = now
	return c.Limit(now, roundTrip)
}

// SocketOf returns the Socket below conn, which it finds through methods NetConn such as that of
// TLS. It returns nil if there is no TCP connection.
func SocketOf(conn net.Conn) *Socket {
	switch c := conn.(type) {
	case interface{ NetConn() net.Conn }:
		return SocketOf(c.NetConn())
	case *net.TCPConn:
		raw, err := c.SyscallConn()
		if err != nil {
			return nil
		}
		now := time.Now()
		return &Socket{raw: raw, sent: counter{readAt: now}, received: counter{readAt: now}, drain: drain{endedAt: now}}
	}
	return nil
}

// state returns the kernel's counters, and the bytes that are written but not acknowledged.
func (s *Socket) state() (info *unix.TCPInfo, unacknowledged int, err error) {
	var infoErr, queueErr error
	err = s.raw.Control(func(fd uintptr) {
		info, infoErr = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		unacknowledged, queueErr = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
	})
	return info, unacknowledged, errors.Join(err, infoErr, queueErr)
}

func idleRoundTrip(info *unix.TCPInfo) time.Duration {
	return time.Duration(min(info.Min_rtt, info.Rtt)) * time.Microsecond
}

// Pause returns 0 if a piece of bulk data of the given size may be written now, and otherwise how
// long to wait before asking again. Half of it has to fit, unless nothing is in flight. It
// returns 0 for a connection that has failed, so that the write reports why. Small messages
// pass a size of 0.
func (s *Socket) Pause(size int) time.Duration {
	if s == nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	info, unacknowledged, err := s.state()
	if err != nil || info.State == unix.BPF_TCP_CLOSE {
		return 0
	}
	return s.pauseFor(size, info, unacknowledged)
}

// pauseFor is Pause for given counters. The caller holds s.mu.
func (s *Socket) pauseFor(size int, info *unix.TCPInfo, unacknowledged int) time.Duration {
	draining := s.drain.holds(time.Now(), info.Bytes_acked, unacknowledged)
	behindLoss := int(info.Sacked) * int(info.Snd_mss) // these bytes have left the path
	roundTrip := idleRoundTrip(info)
	limit := s.sent.limit(info.Bytes_acked+uint64(behindLoss), roundTrip)
	fits := unacknowledged-behindLoss+size/2 <= limit && !draining
	if fits || unacknowledged == 0 {
		return 0
	}
	return min(max(max(roundTrip, time.Since(s.sent.grownAt))/pausesPerRoundTrip, minPause), maxPause)
}

// LimitPeer limits what the other end may have in flight, through TCP's receive window, and returns
// when the connection is closed. It cannot take back a window that was offered: see StartSmall.
func (s *Socket) LimitPeer() {
	for s != nil && s.clampWindow() == nil {
		time.Sleep(clampEvery)
	}
}

func (s *Socket) clampWindow() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	info, _, err := s.state()
	if err != nil {
		return err
	}
	// A window of less than two segments stalls the sender, and loopback has segments of 64 KiB.
	window := max(s.received.limit(info.Bytes_received, idleRoundTrip(info)), 2*int(info.Advmss))
	return s.raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP, window) // without it the transfer is only unlimited
	})
}

// StartSmall is a Control function for a net.Dialer. The new connection offers a window of Step
// instead of 64 KiB. A clamp would fix the window's scale, so this shrinks the receive buffer and
// leaves the kernel free to grow it. Before Linux 5.14 that is impossible, and nothing changes.
func StartSmall(_, _ string, raw syscall.RawConn) error {
	return raw.Control(func(fd uintptr) {
		unlockBuffers := func() error { return unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_BUF_LOCK, 0) }
		if unlockBuffers() == nil && unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, Step) == nil {
			_ = unlockBuffers() // it has just worked
		}
	})
}
