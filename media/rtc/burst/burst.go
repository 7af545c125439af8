// Package burst reads and writes many UDP packets in one system call, on Linux.
//
// golang.org/x/net has the same calls, but makes them as ones that may block.
// Each then wakes the runtime's monitor thread, which at the pace of speech
// costs more than the packet. These never block, and say so.
package burst

import (
	"encoding/binary"
	"net/netip"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// MaxPacket is the longest packet, in bytes. A longer one is not read.
	MaxPacket = 1536

	reads  = 16 // packets of one call
	writes = 64
	waitMS = 20 // for a full socket to drain; then packets are dropped
)

// header is the kernel's struct mmsghdr.
type header struct {
	unix.Msghdr
	length uint32
}

// A place holds one packet. The address has room for both families.
type place struct {
	addr unix.RawSockaddrInet6
	vec  unix.Iovec
	data [MaxPacket]byte
}

// A stamp is the control message in which the kernel says when a packet came.
type stamp struct {
	unix.Cmsghdr
	at unix.Timespec
}

// waited is the time since then, or zero if that is not known.
func (s *stamp) waited(now time.Time) time.Duration {
	d := now.Sub(time.Unix(s.at.Unix()))
	if s.Level != unix.SOL_SOCKET || s.Type != unix.SCM_TIMESTAMPNS || d < 0 || d > 5*time.Second { // the clock was set
		return 0
	}
	return d
}

func (p *place) header(size int, addrSize uint32) (h header) {
	p.vec.Base = &p.data[0]
	p.vec.SetLen(size)
	h.Name, h.Namelen, h.Iov = (*byte)(unsafe.Pointer(&p.addr)), addrSize, &p.vec
	h.SetIovlen(1)
	return h
}

func (p *place) addr4() *unix.RawSockaddrInet4 {
	return (*unix.RawSockaddrInet4)(unsafe.Pointer(&p.addr))
}

// port is in the network's order, and at one offset in both families.
func (p *place) port() []byte { return (*[2]byte)(unsafe.Pointer(&p.addr.Port))[:] }

func call(trap, fd uintptr, headers []header) (int, syscall.Errno) {
	for {
		n, _, errno := unix.RawSyscall6(trap, fd, uintptr(unsafe.Pointer(&headers[0])), uintptr(len(headers)), unix.MSG_DONTWAIT, 0, 0)
		if errno == 0 {
			return int(n), 0
		}
		if errno != unix.EINTR {
			return 0, errno
		}
	}
}

// Read hands each packet of a socket to take, until the socket is closed. The
// packet is take's to change, but not to keep. came is when it reached the socket.
func Read(conn syscall.RawConn, take func(packet []byte, from netip.AddrPort, came time.Time)) {
	_ = conn.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1) }) // without it, it is when it was read
	places, stamps, headers := new([reads]place), new([reads]stamp), make([]header, reads)
	prepare := func(i int) {
		headers[i], stamps[i] = places[i].header(MaxPacket, unix.SizeofSockaddrInet6), stamp{}
		headers[i].Control = (*byte)(unsafe.Pointer(&stamps[i]))
		headers[i].SetControllen(int(unsafe.Sizeof(stamps[i])))
	}
	for i := range headers {
		prepare(i)
	}
	some := func(fd uintptr) (more bool) {
		n, errno := call(unix.SYS_RECVMMSG, fd, headers)
		now := time.Now()
		for i := range n {
			p, h := &places[i], &headers[i]
			from := netip.AddrFrom16(p.addr.Addr)
			if p.addr.Family == unix.AF_INET {
				from = netip.AddrFrom4(p.addr4().Addr)
			}
			if h.Flags&unix.MSG_TRUNC == 0 {
				take(p.data[:h.length], netip.AddrPortFrom(from, binary.BigEndian.Uint16(p.port())), now.Add(-stamps[i].waited(now)))
			}
			prepare(i)
		}
		// Fewer than were asked for have emptied the socket: the runtime may wait for the next.
		return n == reads || errno != 0 && errno != unix.EAGAIN
	}
	for conn.Read(some) == nil {
	}
}

// A Writer gathers packets. The zero value is ready; it is for one goroutine at
// a time.
type Writer struct {
	// Failed counts the packets that were not sent. It is the caller's to reset.
	Failed int

	conn    syscall.RawConn
	n       int
	headers [writes]header
	places  [writes]place
}

// Room is where the next packet for a socket is to be built.
func (w *Writer) Room(conn syscall.RawConn) []byte {
	if w.n == writes || w.conn != conn {
		w.Flush()
		w.conn = conn
	}
	return w.places[w.n].data[:0]
}

// Add takes a packet for the socket of the last call of Room.
func (w *Writer) Add(packet []byte, to netip.AddrPort) {
	p := &w.places[w.n]
	if len(packet) == 0 || len(packet) > MaxPacket {
		w.Failed++
		return
	}
	if &packet[0] != &p.data[0] {
		copy(p.data[:], packet)
	}
	size := uint32(unix.SizeofSockaddrInet6)
	if to.Addr().Is4() {
		*p.addr4(), size = unix.RawSockaddrInet4{Family: unix.AF_INET, Addr: to.Addr().As4()}, unix.SizeofSockaddrInet4
	} else {
		p.addr = unix.RawSockaddrInet6{Family: unix.AF_INET6, Addr: to.Addr().As16()}
	}
	binary.BigEndian.PutUint16(p.port(), to.Port())
	w.headers[w.n] = p.header(len(packet), size)
	w.n++
}

// Flush sends what was gathered. An address that takes nothing costs only its
// own packet; a full socket is waited for once, and briefly.
func (w *Writer) Flush() {
	if w.n == 0 {
		return
	}
	rest, waited := w.headers[:w.n], false
	_ = w.conn.Control(func(fd uintptr) { // of a closed socket all are left
		for len(rest) > 0 {
			n, errno := call(unix.SYS_SENDMMSG, fd, rest)
			switch {
			case errno == unix.EAGAIN && waited:
				return
			case errno == unix.EAGAIN:
				_, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, waitMS)
				waited = err != unix.EINTR
			case errno != 0:
				n, w.Failed = 1, w.Failed+1
			}
			rest = rest[n:]
		}
	})
	w.n, w.Failed = 0, w.Failed+len(rest)
}
