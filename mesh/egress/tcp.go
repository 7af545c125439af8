package egress

import (
	"errors"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The kernel acknowledges, retransmits and probes by itself, so it is not enough to stop
// writing to a TCP socket. This file works on the descriptors, which also covers those of libraries.

const descriptors = "/proc/self/fd/"

func eachTCPSocket(do func(fd int) error) error {
	entries, failed := os.ReadDir(descriptors)
	for _, e := range entries {
		if target, _ := os.Readlink(descriptors + e.Name()); !strings.HasPrefix(target, "socket:") {
			continue
		}
		number, _ := strconv.Atoi(e.Name())
		fd, err := unix.FcntlInt(uintptr(number), unix.F_DUPFD_CLOEXEC, 0) // its owner may close it meanwhile
		if err == nil {
			if option(fd, unix.SO_TYPE) == unix.SOCK_STREAM && option(fd, unix.SO_PROTOCOL) == unix.IPPROTO_TCP {
				err = do(fd)
			}
			unix.Close(fd)
		}
		if !errors.Is(err, unix.EBADF) {
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

func option(fd, name int) int {
	value, _ := unix.GetsockoptInt(fd, unix.SOL_SOCKET, name)
	return value
}

func (r *rule) enforce(fd int) error {
	if option(fd, unix.SO_ACCEPTCONN) != 0 {
		return r.restrict(fd)
	}
	if to := peer(fd); !to.IsValid() || r.open[route(to)] {
		return removeFilter(fd) // inherited from its listener
	}
	local, err := unix.Getsockname(fd)
	if err != nil {
		return err
	}
	// Connecting to no address resets the connection, and wakes its owner with an error.
	nowhere := unix.RawSockaddr{Family: unix.AF_UNSPEC}
	if _, _, errno := unix.Syscall(unix.SYS_CONNECT, uintptr(fd), uintptr(unsafe.Pointer(&nowhere)), unsafe.Sizeof(nowhere)); errno != 0 {
		return os.NewSyscallError("disconnect", errno)
	}
	// The peer may miss the reset and go on sending. This fails where a listener has the port.
	_ = addSink(fd, local, 0)
	return nil
}

// peer returns a socket's other end. Unlike getpeername, it also knows that during the handshake.
func peer(fd int) netip.Addr {
	var a unix.RawSockaddrInet6
	size := uint32(unix.SizeofSockaddrInet6)
	if option(fd, unix.SO_DOMAIN) == unix.AF_INET {
		size = unix.SizeofSockaddrInet4
	}
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.SOL_SOCKET, unix.SO_PEERNAME, uintptr(unsafe.Pointer(&a)), uintptr(unsafe.Pointer(&size)), 0)
	switch {
	case errno != 0:
		return netip.Addr{}
	case a.Family == unix.AF_INET:
		return netip.AddrFrom4((*unix.RawSockaddrInet4)(unsafe.Pointer(&a)).Addr)
	case a.Scope_id != 0:
		return netip.AddrFrom16(a.Addr).WithZone(strconv.Itoa(int(a.Scope_id)))
	}
	return netip.AddrFrom16(a.Addr)
}
