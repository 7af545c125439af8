package gossip

import (
	"context"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// listenUDP opens gossip's UDP socket. It may share its port with the multicast socket of
// mesh/announce, which must already be open, and it receives no copies of that socket's
// packets. Afterwards no other socket on this machine can bind to the port.
func listenUDP(at *net.TCPAddr) (*net.UDPConn, error) {
	share := func(c syscall.RawConn, on int) error {
		return c.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, on)
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MULTICAST_ALL, 0)
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_MULTICAST_ALL, 0)
		})
	}
	lc := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error { return share(c, 1) }}
	p, err := lc.ListenPacket(context.Background(), "udp", at.String())
	if err != nil {
		return nil, err
	}
	conn := p.(*net.UDPConn)
	raw, err := conn.SyscallConn()
	if err == nil {
		err = share(raw, 0)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}
