package burst

import (
	"net/netip"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A Reader reads the packets of one socket. It is not safe for concurrent use.
type Reader struct {
	conn syscall.RawConn
	try  func(fd uintptr) bool // bound once, so that Read does not allocate

	into  []byte
	n     int
	errno syscall.Errno
	addr  address
}

// NewReader returns a reader of a UDP socket.
func NewReader(conn syscall.RawConn) *Reader {
	r := &Reader{conn: conn}
	r.try = r.receive
	return r
}

// Read waits for a packet, like net.UDPConn.ReadFromUDPAddrPort. The address has no IPv6 zone.
func (r *Reader) Read(b []byte) (int, netip.AddrPort, error) {
	r.into = b
	if err := r.conn.Read(r.try); err != nil {
		return 0, netip.AddrPort{}, err
	}
	if r.errno != 0 {
		return 0, netip.AddrPort{}, os.NewSyscallError("recvfrom", r.errno)
	}
	return r.n, r.addr.get(), nil
}

func (r *Reader) receive(fd uintptr) (done bool) {
	for {
		size := uint32(unsafe.Sizeof(r.addr))
		n, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(unsafe.SliceData(r.into))), uintptr(len(r.into)),
			unix.MSG_DONTWAIT, uintptr(unsafe.Pointer(&r.addr)), uintptr(unsafe.Pointer(&size)))
		if errno != unix.EINTR {
			r.n, r.errno = int(n), errno
			return errno != unix.EAGAIN
		}
	}
}
