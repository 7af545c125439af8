// Package burst reads UDP packets, and writes many in one system call, on Linux. Use [NewReader] to
// read and a [Writer] to write.
//
// Packages net and golang.org/x/net issue system calls as potentially blocking. Each call then
// wakes the runtime's monitor thread, which at audio packet rates costs more than the packet. The
// calls here never block, so they bypass that.
//
// Consecutive packets of equal size to one address pass through the kernel as one message, which is
// split into packets at the last step (UDP_SEGMENT).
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

	writes = 64 // packets per system call
	parts  = 16 // packets per message
	waitMS = 20 // longest wait for a full socket to drain; then packets are dropped
)

// header is the kernel's struct mmsghdr.
type header struct {
	unix.Msghdr
	length uint32
}

// A message is a run of packets to one address. All have the same size, except that the last may be
// shorter.
type message struct {
	to      netip.AddrPort
	addr    address
	segment struct { // the UDP_SEGMENT control message
		unix.Cmsghdr
		size uint16
	}
	first, packets int // the message's range in Writer.vecs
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

// kernelCuts reports whether the kernel supports UDP_SEGMENT. A kernel before 4.18 would send a
// message as one packet, without an error.
var kernelCuts = sync.OnceValue(func() bool {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	_, err = unix.GetsockoptInt(fd, unix.IPPROTO_UDP, unix.UDP_SEGMENT)
	return err == nil
})

// A Writer collects packets and sends them in batches. For each packet call Room and then Add, and
// finally call Flush. The zero value is ready to use. It is not safe for concurrent use.
type Writer struct {
	// Failed counts the packets that were not sent. The caller may reset it.
	Failed int

	conn   syscall.RawConn
	single bool // segmentation failed on some route, so it is no longer used
	waited bool // this flush has already waited for a full socket

	packets, used int // entries of vecs and bytes of data in use
	vecs          [writes]unix.Iovec
	data          [writes * MaxPacket]byte

	n        int // entries of messages in use
	messages [writes]message
	headers  [writes]header
}

// Room returns an empty buffer in which to build the next packet for conn. It flushes first if the
// batch is full or belongs to another socket.
func (w *Writer) Room(conn syscall.RawConn) []byte {
	if w.packets == writes || w.conn != conn {
		w.Flush()
		w.conn = conn
	}
	return w.data[w.used : w.used : w.used+MaxPacket]
}

// Add queues a packet for the socket passed to the last call of Room. A packet built in Room's
// buffer is not copied.
func (w *Writer) Add(packet []byte, to netip.AddrPort) {
	if len(packet) == 0 || len(packet) > MaxPacket {
		w.Failed++
		return
	}
	vec := &w.vecs[w.packets]
	vec.Base = &w.data[w.used]
	if &packet[0] != vec.Base {
		copy(w.data[w.used:], packet)
	}
	vec.SetLen(len(packet))
	if w.fitsLastMessage(len(packet), to) {
		w.messages[w.n-1].packets++
	} else {
		w.messages[w.n] = message{to: to, first: w.packets, packets: 1}
		w.n++
	}
	w.packets, w.used = w.packets+1, w.used+len(packet)
}

// fitsLastMessage reports whether a packet can be appended to the last message.
func (w *Writer) fitsLastMessage(size int, to netip.AddrPort) bool {
	if w.n == 0 || w.single {
		return false
	}
	m := &w.messages[w.n-1]
	each := w.vecs[m.first].Len
	return m.to == to && m.packets < parts && size <= int(each) && w.vecs[w.packets-1].Len == each && kernelCuts()
}

func (w *Writer) header(m *message) (h header) {
	h.Name = (*byte)(unsafe.Pointer(&m.addr))
	h.Namelen = m.addr.set(m.to)
	h.Iov = &w.vecs[m.first]
	h.SetIovlen(m.packets)
	if m.packets > 1 {
		m.segment.Level = unix.IPPROTO_UDP
		m.segment.Type = unix.UDP_SEGMENT
		m.segment.size = uint16(h.Iov.Len)
		m.segment.SetLen(unix.CmsgLen(2))
		h.Control = (*byte)(unsafe.Pointer(&m.segment))
		h.SetControllen(unix.CmsgSpace(2))
	}
	return h
}

// Flush sends the queued packets. An error for one address loses only the packets to that address.
// If the socket is full, Flush waits once, briefly.
func (w *Writer) Flush() {
	if w.n == 0 {
		return
	}
	sent := 0
	_ = w.conn.Control(func(fd uintptr) { sent = w.send(fd, w.messages[:w.n], w.headers[:w.n]) }) // a closed socket sends none
	w.Failed += w.packets - sent
	w.n = 0
	w.packets = 0
	w.used = 0
	w.waited = false
}

// send sends messages and returns the number of packets sent.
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

// sendApart sends the packets of a refused message one by one. Kernels before 6.11 do not segment
// for a device without checksum offload, and no kernel sends segments larger than the route's MTU.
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
