// Package burst writes many UDP packets in one system call, on Linux.
//
// golang.org/x/net has the same call, but makes it as one that may block.
// Each then wakes the runtime's monitor thread, which at the pace of speech
// costs more than the packet. This one never blocks, and says so.
package burst

import (
	"encoding/binary"
	"net/netip"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// MaxPacket is the longest packet, in bytes.
	MaxPacket = 1536

	writes = 64 // packets of one call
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

func send(fd uintptr, headers []header) (int, syscall.Errno) {
	for {
		n, _, errno := unix.RawSyscall6(unix.SYS_SENDMMSG, fd, uintptr(unsafe.Pointer(&headers[0])), uintptr(len(headers)), unix.MSG_DONTWAIT, 0, 0)
		if errno == 0 {
			return int(n), 0
		}
		if errno != unix.EINTR {
			return 0, errno
		}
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
			n, errno := send(fd, rest)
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
