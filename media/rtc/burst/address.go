package burst

import (
	"encoding/binary"
	"net/netip"
	"unsafe"

	"golang.org/x/sys/unix"
)

// An address is a socket address in the kernel's format, large enough for IPv4 and IPv6.
type address unix.RawSockaddrInet6

func (a *address) v4() *unix.RawSockaddrInet4 { return (*unix.RawSockaddrInet4)(unsafe.Pointer(a)) }

// port returns the port's bytes, which are in network order and at the same offset in both
// families.
func (a *address) port() []byte { return (*[2]byte)(unsafe.Pointer(&a.Port))[:] }

func (a *address) get() netip.AddrPort {
	ip := netip.AddrFrom16(a.Addr)
	if a.Family == unix.AF_INET {
		ip = netip.AddrFrom4(a.v4().Addr)
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(a.port()))
}

// set stores an address and returns the size of its sockaddr.
func (a *address) set(to netip.AddrPort) (size uint32) {
	if ip := to.Addr(); ip.Is4() {
		*a.v4(), size = unix.RawSockaddrInet4{Family: unix.AF_INET, Addr: ip.As4()}, unix.SizeofSockaddrInet4
	} else {
		*a, size = address{Family: unix.AF_INET6, Addr: ip.As16()}, unix.SizeofSockaddrInet6
	}
	binary.BigEndian.PutUint16(a.port(), to.Port())
	return size
}
