package radio

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"outrider/mesh/egress"
	"outrider/mesh/here"
)

// System lists this machine's interfaces, each with its first IPv4 address that on accepts, and
// again with its first such IPv6 address. A private IPv6 address is preferred, because it lasts.
func System(on func(netip.Addr) bool) (out []Interface) {
	all := here.Addrs()
	private := slices.DeleteFunc(slices.Clone(all), func(a here.Addr) bool { return a.IP.Is6() && !a.IP.IsPrivate() })
	for _, a := range append(private, all...) {
		listed := slices.ContainsFunc(out, func(i Interface) bool { return i.index == a.Index && i.Addr.Addr().Is4() == a.IP.Is4() })
		if listed || a.IP.Is6() && !a.IP.IsGlobalUnicast() || a.IP.IsLoopback() || !a.Carrier || a.Inner() || !on(a.IP) {
			continue
		}
		addr := netip.PrefixFrom(a.IP, a.Bits)
		out = append(out, Interface{
			Name: a.Iface, Addr: addr, MTU: a.MTU, index: a.Index,
			Open:   func() (Socket, error) { return openUDP(addr, a.Index) },
			Routes: func(host netip.Addr) bool { return egress.InterfaceTo(host) == a.Index },
		})
	}
	return out
}

func subnetBroadcast(p netip.Prefix) (netip.Addr, bool) {
	if !p.Addr().Is4() {
		return netip.Addr{}, false
	}
	a := p.Addr().As4()
	binary.BigEndian.PutUint32(a[:], binary.BigEndian.Uint32(a[:])|^uint32(0)>>p.Bits())
	return netip.AddrFrom4(a), p.Bits() < 31
}

type datagram struct {
	data []byte
	from netip.AddrPort
	at   time.Time

	following uint8 // from a routed header
}

// A udpSocket is the sockets of one interface. All nodes of a host share those on
// Port. Each sends from a port of its own, so that replies reach the node that asked.
type udpSocket struct {
	own, host *net.UDPConn
	all       []*net.UDPConn
	in        chan datagram
	readers   sync.WaitGroup
}

func openUDP(addr netip.Prefix, index int) (Socket, error) {
	u := &udpSocket{in: make(chan datagram, 256)}
	needed := []netip.AddrPort{netip.AddrPortFrom(addr.Addr(), 0), netip.AddrPortFrom(addr.Addr(), Port)}
	if addr.Addr().Is4() {
		needed = append(needed, group)
	}
	for _, at := range needed {
		c, err := bind(at, index)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("bind to %s: %w", at, err), u.Close())
		}
		u.all = append(u.all, c)
	}
	if all, ok := subnetBroadcast(addr); ok {
		if c, err := bind(netip.AddrPortFrom(all, Port), index); err == nil { // a tunnel may have none
			u.all = append(u.all, c)
		}
	}
	u.own, u.host = u.all[0], u.all[1]
	for _, c := range u.all {
		u.readers.Go(func() { u.read(c) })
	}
	return u, nil
}

// bind opens a socket for exactly one address. For a group, package net would bind to all.
func bind(at netip.AddrPort, index int) (*net.UDPConn, error) {
	family := unix.AF_INET
	if at.Addr().Is6() {
		family = unix.AF_INET6
	}
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), "broadcast")
	defer f.Close() // the connection has its own descriptor
	membership := &unix.IPMreqn{Multiaddr: group.Addr().As4(), Ifindex: int32(index)}
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MULTICAST_ALL, 0)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_DONT)
	switch {
	case at.Port() != 0:
		err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	case family == unix.AF_INET:
		err = errors.Join(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BROADCAST, 1), unix.SetsockoptIPMreqn(fd, unix.IPPROTO_IP, unix.IP_MULTICAST_IF, membership))
	}
	if at == group { // if this fails, subnet broadcast remains
		_ = unix.SetsockoptIPMreqn(fd, unix.IPPROTO_IP, unix.IP_ADD_MEMBERSHIP, membership)
	}
	if err = errors.Join(err, unix.Bind(fd, sockaddr(at))); err != nil {
		return nil, err
	}
	c, err := net.FilePacketConn(f)
	if err != nil {
		return nil, err
	}
	return c.(*net.UDPConn), nil
}

func sockaddr(at netip.AddrPort) unix.Sockaddr {
	if at.Addr().Is4() {
		return &unix.SockaddrInet4{Port: int(at.Port()), Addr: at.Addr().As4()}
	}
	return &unix.SockaddrInet6{Port: int(at.Port()), Addr: at.Addr().As16()}
}

func (u *udpSocket) read(c *net.UDPConn) {
	self := u.own.LocalAddr().(*net.UDPAddr).AddrPort()
	b, control := make([]byte, 1500), make([]byte, 64)
	for {
		n, controlLen, _, from, err := c.ReadMsgUDPAddrPort(b, control)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil || from == self {
			continue
		}
		select {
		case u.in <- datagram{data: slices.Clone(b[:n]), from: from, at: arrival(control[:controlLen])}:
		default:
		}
	}
}

// arrival converts the kernel's timestamp to the monotonic clock.
func arrival(control []byte) time.Time {
	now := time.Now()
	messages, _ := unix.ParseSocketControlMessage(control)
	for _, m := range messages {
		var stamp unix.Timespec
		if _, err := binary.Decode(m.Data, binary.NativeEndian, &stamp); err != nil || m.Header.Type != unix.SCM_TIMESTAMPNS {
			continue
		}
		if age := now.Sub(time.Unix(stamp.Unix())); age > 0 && age < staleFrame { // else the clock was set
			return now.Add(-age)
		}
	}
	return now
}

func (u *udpSocket) Send(b []byte, to netip.AddrPort) error {
	c := u.own
	if to.Port() != Port { // a reply passes a firewall only from the port that was asked
		c = u.host
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	closed := raw.Write(func(fd uintptr) bool {
		err = unix.Sendto(int(fd), b, 0, sockaddr(to))
		return true // a full buffer loses the datagram
	})
	return errors.Join(closed, err)
}

func (u *udpSocket) Recv(ctx context.Context) ([]byte, netip.AddrPort, time.Time, error) {
	select {
	case d := <-u.in:
		return d.data, d.from, d.at, nil
	case <-ctx.Done():
		return nil, netip.AddrPort{}, time.Time{}, ctx.Err()
	}
}

func (u *udpSocket) Close() (err error) {
	for _, c := range u.all {
		err = errors.Join(err, c.Close())
	}
	u.readers.Wait()
	return err
}
