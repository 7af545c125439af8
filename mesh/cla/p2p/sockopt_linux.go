package p2p

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"outrider/mesh/cla"
)

// tuneSocket keeps application bytes out of the socket: what sits there can no
// longer be overtaken by something more urgent. Options
// that a kernel does not know are not worth losing a contact over.
func (p Profile) tuneSocket(_, _ string, c syscall.RawConn) error {
	if err := p.limitSegments("", "", c); err != nil {
		return err
	}
	return c.Control(func(fd uintptr) {
		if p.SendBuffer > 0 {
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_SNDBUF, p.SendBuffer)
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, p.Unsent)
		}
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	})
}

// radioSegment makes IPv4 packets of 1,280 bytes. Some radios drop larger ones
// without an ICMP error, and TCP would repeat them for ever.
const radioSegment = 1240

// limitSegments takes effect before a connection is made, for both directions.
func (p Profile) limitSegments(_, _ string, c syscall.RawConn) error {
	if p.Class == cla.LAN {
		return nil
	}
	return c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, radioSegment) })
}

// tuneLane bounds what waits in a lane's socket, and leaves its buffer to the kernel.
func (p Profile) tuneLane(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, p.Unsent)
	})
}

// endSilent ends a connection whose peer has acknowledged nothing for so long.
func endSilent(c syscall.RawConn, d time.Duration) {
	_ = c.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
	})
}

func roundTrip(c syscall.RawConn) (d time.Duration) {
	_ = c.Control(func(fd uintptr) {
		if i, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			d = time.Duration(i.Rtt) * time.Microsecond
		}
	})
	return d
}

func losses(c syscall.RawConn) (l cla.Losses) {
	_ = c.Control(func(fd uintptr) {
		if i, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			l = cla.Losses{Sent: i.Data_segs_out, Again: i.Total_retrans, Segment: int(i.Snd_mss)}
		}
	})
	return l
}
