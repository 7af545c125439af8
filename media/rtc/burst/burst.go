// Package burst reads UDP packets, and writes many in one system call, on Linux.
//
// Packages net and golang.org/x/net issue system calls as potentially blocking. Each call
// then wakes the runtime's monitor thread, which at audio packet rates costs more than
// the packet. The calls here never block, so they bypass that.
//
// Consecutive packets of equal size to one address pass through the kernel as one
// message, which it segments last (UDP_SEGMENT).
package burst

import (
	"net/netip"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// MaxPacket is the longest packet, in bytes.
	MaxPacket = 1536

	writes = 64 // packets of one call
	parts  = 16 // packets of one message
	waitMS = 20 // for a full socket to drain; then packets are dropped
)

// header is the kernel's struct mmsghdr.
type header struct {
	unix.Msghdr
	length uint32
}

// A message is packets to one address. All have one size, but the last may be shorter.
type message struct {
	to   netip.AddrPort
	addr address
	cut  struct {
		unix.Cmsghdr
		size uint16
	}
	first, packets int
}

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

// kernelCuts tells whether the kernel knows UDP_SEGMENT. One before 4.18 would send
// a message as one packet, and say nothing.
var kernelCuts = sync.OnceValue(func() bool {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	_, err = unix.GetsockoptInt(fd, unix.IPPROTO_UDP, unix.UDP_SEGMENT)
	return err == nil
})

// A Writer gathers packets. The zero value is ready; it is for one goroutine at
// a time.
type Writer struct {
	// Failed counts the packets that were not sent. It is the caller's to reset.
	Failed int

	conn   syscall.RawConn
	single bool // a way has refused a message of several packets, and taken them one by one
	waited bool // in this flush

	packets, used int // of vecs; of data
	vecs          [writes]unix.Iovec
	data          [writes * MaxPacket]byte

	n        int // of messages
	messages [writes]message
	headers  [writes]header
}

// Room is where the next packet for a socket is to be built.
func (w *Writer) Room(conn syscall.RawConn) []byte {
	if w.packets == writes || w.conn != conn {
		w.Flush()
		w.conn = conn
	}
	return w.data[w.used : w.used : w.used+MaxPacket]
}

// Add takes a packet for the socket of the last call of Room.
func (w *Writer) Add(packet []byte, to netip.AddrPort) {
	if len(packet) == 0 || len(packet) > MaxPacket {
		w.Failed++
		return
	}
	vec := &w.vecs[w.packets]
	if vec.Base = &w.data[w.used]; &packet[0] != vec.Base {
		copy(w.data[w.used:], packet)
	}
	vec.SetLen(len(packet))
	if w.joins(len(packet), to) {
		w.messages[w.n-1].packets++
	} else {
		w.messages[w.n] = message{to: to, first: w.packets, packets: 1}
		w.n++
	}
	w.packets, w.used = w.packets+1, w.used+len(packet)
}

// joins tells whether a packet can be part of the last message.
func (w *Writer) joins(size int, to netip.AddrPort) bool {
	if w.n == 0 || w.single {
		return false
	}
	m := &w.messages[w.n-1]
	each := w.vecs[m.first].Len
	return m.to == to && m.packets < parts && size <= int(each) && w.vecs[w.packets-1].Len == each && kernelCuts()
}

func (w *Writer) header(m *message) (h header) {
	h.Name, h.Namelen, h.Iov = (*byte)(unsafe.Pointer(&m.addr)), m.addr.set(m.to), &w.vecs[m.first]
	h.SetIovlen(m.packets)
	if m.packets > 1 {
		m.cut.Level, m.cut.Type, m.cut.size = unix.IPPROTO_UDP, unix.UDP_SEGMENT, uint16(h.Iov.Len)
		m.cut.SetLen(unix.CmsgLen(2))
		h.Control = (*byte)(unsafe.Pointer(&m.cut))
		h.SetControllen(unix.CmsgSpace(2))
	}
	return h
}

// Flush sends what was gathered. An address that takes nothing costs only its
// own packets; a full socket is waited for once, and briefly.
func (w *Writer) Flush() {
	if w.n == 0 {
		return
	}
	sent := 0
	_ = w.conn.Control(func(fd uintptr) { sent = w.send(fd, w.messages[:w.n], w.headers[:w.n]) }) // a closed socket sends none
	w.Failed += w.packets - sent
	w.n, w.packets, w.used, w.waited = 0, 0, 0, false
}

// send returns the number of packets that have left.
func (w *Writer) send(fd uintptr, messages []message, headers []header) (sent int) {
	for i := range messages {
		headers[i] = w.header(&messages[i])
	}
	for len(messages) > 0 {
		n, errno := send(fd, headers)
		switch {
		case errno == 0:
			for i := range messages[:n] {
				sent += messages[i].packets
			}
		case errno == unix.EAGAIN && w.waited:
			return sent
		case errno == unix.EAGAIN:
			_, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, waitMS)
			w.waited = err != unix.EINTR
		default:
			n, sent = 1, sent+w.sendApart(fd, &messages[0])
		}
		messages, headers = messages[n:], headers[n:]
	}
	return sent
}

// sendApart tries the packets of a refused message one by one. Kernels before 6.11 cut
// nothing for a device that computes no checksums, and none does beyond a way's MTU.
func (w *Writer) sendApart(fd uintptr, m *message) (sent int) {
	if m.packets == 1 {
		return 0
	}
	apart := make([]message, m.packets)
	for i := range apart {
		apart[i] = message{to: m.to, first: m.first + i, packets: 1}
	}
	sent = w.send(fd, apart, make([]header, len(apart)))
	w.single = w.single || sent > 0
	return sent
}
