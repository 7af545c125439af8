package announce

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"outrider/mesh/egress"
	"outrider/mesh/here"
)

// The multicast groups, both reserved for experiments (RFC 4727). Switches forward 224.0.0.0/24
// without an IGMP subscription (RFC 4541, 2.1.2), unlike all other groups. A socket can bind to
// ff05:: without naming an interface, and the hop limit still keeps packets on the LAN.
var (
	group4 = netip.AddrFrom4([4]byte{224, 0, 0, 254})
	group6 = netip.MustParseAddr("ff05::114")
)

// A groupSocket is the multicast socket for one IP version, with the interfaces on which it is used.
type groupSocket struct {
	group netip.Addr
	read  func(ctx context.Context, b []byte) (n int, from netip.Addr, err error) // ends with ctx or with close
	write func(b []byte, index int, to net.Addr) error
	join  func(*net.Interface) error // joins the group on an interface
	close func()

	on    []here.Addr  // one address for each interface in use
	addrs []netip.Addr // all addresses of those interfaces

	unjoined []here.Addr // the part of on that joinUnless has not handled yet
}

func openIPv4() (*groupSocket, error) {
	conn, err := bind(group4, unix.AF_INET)
	if err != nil {
		return nil, err
	}
	p := ipv4.NewPacketConn(conn)
	_ = p.SetMulticastTTL(1)
	_ = p.SetMulticastLoopback(true) // for other nodes on this machine
	return newGroupSocket(conn, group4, func(b []byte, index int, to net.Addr) error {
		_, err := p.WriteTo(b, &ipv4.ControlMessage{IfIndex: index}, to)
		return err
	}, func(i *net.Interface) error { return p.JoinGroup(i, &net.UDPAddr{IP: group4.AsSlice()}) }), nil
}

func openIPv6() (*groupSocket, error) {
	conn, err := bind(group6, unix.AF_INET6)
	if err != nil {
		return nil, err
	}
	p := ipv6.NewPacketConn(conn)
	_ = p.SetMulticastHopLimit(1)
	_ = p.SetMulticastLoopback(true)
	return newGroupSocket(conn, group6, func(b []byte, index int, to net.Addr) error {
		_, err := p.WriteTo(b, &ipv6.ControlMessage{IfIndex: index}, to)
		return err
	}, func(i *net.Interface) error { return p.JoinGroup(i, &net.UDPAddr{IP: group6.AsSlice()}) }), nil
}

func newGroupSocket(conn *net.UDPConn, group netip.Addr, write func([]byte, int, net.Addr) error, enter func(*net.Interface) error) *groupSocket {
	read := func(_ context.Context, b []byte) (int, netip.Addr, error) {
		n, from, err := conn.ReadFromUDPAddrPort(b)
		return n, from.Addr().Unmap(), err
	}
	return &groupSocket{group: group, read: read, write: write, join: enter, close: sync.OnceFunc(func() { _ = conn.Close() })}
}

func (m *Medium) socket() *groupSocket {
	read := func(ctx context.Context, b []byte) (int, netip.Addr, error) {
		packet, from, err := m.Recv(ctx)
		return copy(b, packet), from, err
	}
	write := func(b []byte, _ int, _ net.Addr) error { return m.Send(b) }
	return &groupSocket{group: group4, read: read, write: write, join: func(*net.Interface) error { return nil }, close: func() {}}
}

// bind opens a socket that receives only the group's packets, and shares its port with gossip.
// Package net would bind to all addresses.
func bind(group netip.Addr, family int) (*net.UDPConn, error) {
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("socket for announcements: %w", err)
	}
	var to unix.Sockaddr = &unix.SockaddrInet4{Port: Port, Addr: group4.As4()}
	err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	if group.Is6() {
		to = &unix.SockaddrInet6{Port: Port, Addr: group.As16()}
		err = errors.Join(err, unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 1))
	}
	if err == nil {
		err = unix.Bind(fd, to)
	}
	f := os.NewFile(uintptr(fd), "announcements")
	defer f.Close() // the connection has its own descriptor
	if err != nil {
		return nil, fmt.Errorf("bind to %s, port %d: %w", group, Port, err)
	}
	conn, err := net.FilePacketConn(f)
	if err != nil {
		return nil, err
	}
	return conn.(*net.UDPConn), nil
}

// follow updates the socket's interfaces from the machine's addresses, and reports whether a
// new address has appeared. It uses only the addresses that the filter selects.
func (w *groupSocket) follow(all []here.Addr, filter func(here.Addr) bool) (fresh bool) {
	was := w.addrs
	w.on, w.addrs = nil, nil
	for _, a := range all {
		if a.IP.Is4() != w.group.Is4() || !a.Multicast || !a.Carrier || a.IP.IsLoopback() || a.Inner() || !filter(a) {
			continue
		}
		w.addrs = append(w.addrs, a.IP)
		fresh = fresh || !slices.Contains(was, a.IP)
		if slices.ContainsFunc(w.on, func(o here.Addr) bool { return o.Index == a.Index }) {
			continue
		}
		w.on = append(w.on, a)
	}
	w.unjoined = slices.Clone(w.on) // joining again fails harmlessly, and is needed for an interface that has come back
	return fresh
}

// joinUnless joins the group on the interfaces that are not quiet. The kernel reports each join
// twice, which takes a second of a slow radio, and only a node that announces itself discovers others.
func (w *groupSocket) joinUnless(quiet map[string]bool) {
	for _, a := range w.unjoined {
		if !quiet[a.Iface] {
			_ = w.join(&net.Interface{Index: a.Index, Name: a.Iface})
		}
	}
	w.unjoined = slices.DeleteFunc(w.unjoined, func(a here.Addr) bool { return !quiet[a.Iface] })
}

// interfaceOf returns the name of the interface on which a neighbour is, or "" if its address does not tell.
func (w *groupSocket) interfaceOf(neighbour netip.Addr) string {
	for _, a := range w.on {
		if netip.PrefixFrom(a.IP, a.Bits).Contains(neighbour) { // never true for an address with a zone
			return a.Iface
		}
	}
	return neighbour.Zone()
}

func (w *groupSocket) send(b []byte, index int) error {
	if !egress.Open(index) {
		return egress.ErrSilent
	}
	return w.write(b, index, &net.UDPAddr{IP: w.group.AsSlice(), Port: Port})
}
