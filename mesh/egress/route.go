package egress

import (
	"encoding/binary"
	"net"
	"net/netip"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// loopbackIndex is the same in every network namespace.
const loopbackIndex = 1

// route returns the index of the interface that leads to a host, or 0 if that is unknown.
func route(to netip.Addr) int {
	switch to = to.Unmap(); {
	case !to.IsValid():
		return 0
	case to.IsLoopback():
		return loopbackIndex
	case to.Zone() == "":
		return askKernel(to)
	}
	if i, err := net.InterfaceByName(to.Zone()); err == nil {
		return i.Index
	}
	index, _ := strconv.Atoi(to.Zone())
	return index
}

// askKernel does what `ip route get` does. Answers are not cached: a stale one could break the silence.
func askKernel(to netip.Addr) int {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return 0
	}
	defer unix.Close(fd)
	if _, err := unix.Write(fd, routeRequest(to)); err != nil {
		return 0
	}
	reply := make([]byte, 1024)
	n, err := unix.Read(fd, reply) // the kernel has answered during the write
	if err != nil {
		return 0
	}
	messages, _ := syscall.ParseNetlinkMessage(reply[:n])
	for _, m := range messages {
		attributes, _ := syscall.ParseNetlinkRouteAttr(&m) // an error has none
		for _, a := range attributes {
			if a.Attr.Type == unix.RTA_OIF && len(a.Value) == 4 {
				return int(binary.NativeEndian.Uint32(a.Value))
			}
		}
	}
	return 0
}

func routeRequest(to netip.Addr) []byte {
	family, size := uint8(unix.AF_INET6), unix.SizeofRtAttr+to.BitLen()/8
	if to.Is4() {
		family = unix.AF_INET
	}
	head, _ := binary.Append(nil, binary.NativeEndian, struct {
		Header      unix.NlMsghdr
		Route       unix.RtMsg
		Destination unix.RtAttr
	}{
		unix.NlMsghdr{Len: uint32(unix.SizeofNlMsghdr + unix.SizeofRtMsg + size), Type: unix.RTM_GETROUTE, Flags: unix.NLM_F_REQUEST},
		unix.RtMsg{Family: family, Dst_len: uint8(to.BitLen())},
		unix.RtAttr{Len: uint16(size), Type: unix.RTA_DST},
	})
	return append(head, to.AsSlice()...)
}
