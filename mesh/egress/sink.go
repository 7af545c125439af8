package egress

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"
)

// A sink is a listener that answers nothing, whereas a closed port answers with a reset.
// The kernel prefers one that is bound to an interface to the real listener on the same port.
type sink struct {
	at    netip.AddrPort
	index int // of the interface; 0 for all
}

// sinks has their descriptors. The lock changing guards it.
var sinks = map[sink]int{}

// addSink opens a sink at the address of the socket like.
func addSink(like int, local unix.Sockaddr, index int) error {
	s := sink{index: index}
	switch a := local.(type) {
	case *unix.SockaddrInet4:
		s.at = netip.AddrPortFrom(netip.AddrFrom4(a.Addr), uint16(a.Port))
	case *unix.SockaddrInet6:
		s.at = netip.AddrPortFrom(netip.AddrFrom16(a.Addr), uint16(a.Port))
		if a.ZoneId != 0 && int(a.ZoneId) != index {
			return nil
		}
	}
	if _, open := sinks[s]; open || s.at.Addr().IsLoopback() {
		return nil
	}
	fd, err := unix.Socket(option(like, unix.SO_DOMAIN), unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	if only, notV6 := unix.GetsockoptInt(like, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY); notV6 == nil {
		err = unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, only)
	}
	if index != 0 {
		err = errors.Join(err, sharePort(fd, 1), unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1), unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BINDTOIFINDEX, index))
	}
	if err = errors.Join(err, dropAll(fd), unix.Bind(fd, local)); err == nil {
		err = unix.Listen(fd, 0)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("port %d: %w", s.at.Port(), err), unix.Close(fd))
	}
	sinks[s] = fd
	return nil
}

// dropAll demands a TTL that few hosts send and, where the kernel has RFC 2385, a signature that none can make.
func dropAll(fd int) error {
	key := unix.TCPMD5Sig{Flags: unix.TCP_MD5SIG_FLAG_PREFIX, Keylen: 16}
	key.Addr.Family = uint16(option(fd, unix.SO_DOMAIN))
	rand.Read(key.Key[:key.Keylen])
	_ = unix.SetsockoptTCPMD5Sig(fd, unix.IPPROTO_TCP, unix.TCP_MD5SIG_EXT, &key)
	if key.Addr.Family == unix.AF_INET6 {
		key.Addr.Data[16], key.Addr.Data[17] = 0xff, 0xff // ::ffff:0.0.0.0 stands for IPv4
		_ = unix.SetsockoptTCPMD5Sig(fd, unix.IPPROTO_TCP, unix.TCP_MD5SIG_EXT, &key)
	}
	return errors.Join(requireTTL(fd, maxTTL), unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_LOCK_FILTER, 1))
}

const maxTTL = 255

func requireTTL(fd, least int) error {
	err := unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MINTTL, least)
	if option(fd, unix.SO_DOMAIN) == unix.AF_INET6 {
		err = errors.Join(err, unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_MINHOPCOUNT, least))
	}
	return err
}

// closeSinks closes those that the current rule does not need.
func closeSinks() {
	for s, fd := range sinks {
		if Open(s.index) {
			unix.Close(fd)
			delete(sinks, s)
		}
	}
}
