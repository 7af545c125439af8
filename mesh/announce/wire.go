package announce

import (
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

// The groups. Switches pass 224.0.0.0/24 on without being asked for it (RFC
// 4541, 2.1.2), unlike all other groups; these two are for uses without a
// registration of their own (RFC 4727). ff05 is bound without naming an
// interface; the hop limit keeps it on the wire all the same.
var (
	group4 = netip.AddrFrom4([4]byte{224, 0, 0, 254})
	group6 = netip.MustParseAddr("ff05::114")
)

// A wire is the group in one version of IP, on some interfaces.
type wire struct {
	conn  *net.UDPConn
	group netip.Addr
	write func(b []byte, index int, to net.Addr) error
	enter func(*net.Interface) error
	close func()

	on    []here.Addr // one for each interface where we announce ourselves
	addrs []netip.Addr
}

func wire4() (*wire, error) {
	conn, err := bind(group4, unix.AF_INET)
	if err != nil {
		return nil, err
	}
	p := ipv4.NewPacketConn(conn)
	_ = p.SetMulticastTTL(1)
	_ = p.SetMulticastLoopback(true) // for other nodes of this machine
	return newWire(conn, group4, func(b []byte, index int, to net.Addr) error {
		_, err := p.WriteTo(b, &ipv4.ControlMessage{IfIndex: index}, to)
		return err
	}, func(i *net.Interface) error { return p.JoinGroup(i, &net.UDPAddr{IP: group4.AsSlice()}) }), nil
}

func wire6() (*wire, error) {
	conn, err := bind(group6, unix.AF_INET6)
	if err != nil {
		return nil, err
	}
	p := ipv6.NewPacketConn(conn)
	_ = p.SetMulticastHopLimit(1)
	_ = p.SetMulticastLoopback(true)
	return newWire(conn, group6, func(b []byte, index int, to net.Addr) error {
		_, err := p.WriteTo(b, &ipv6.ControlMessage{IfIndex: index}, to)
		return err
	}, func(i *net.Interface) error { return p.JoinGroup(i, &net.UDPAddr{IP: group6.AsSlice()}) }), nil
}

func newWire(conn *net.UDPConn, group netip.Addr, write func([]byte, int, net.Addr) error, enter func(*net.Interface) error) *wire {
	return &wire{conn: conn, group: group, write: write, enter: enter, close: sync.OnceFunc(func() { _ = conn.Close() })}
}

// bind opens a socket that hears the group and nothing else, beside gossip's on
// the same port. Package net would bind to all addresses.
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
	defer f.Close() // the connection has a descriptor of its own
	if err != nil {
		return nil, fmt.Errorf("bind to %s, port %d: %w", group, Port, err)
	}
	conn, err := net.FilePacketConn(f)
	if err != nil {
		return nil, err
	}
	return conn.(*net.UDPConn), nil
}

// follow brings the interfaces up to date and reports whether there is an
// address that was not there before.
func (w *wire) follow(all []here.Addr, on func(here.Addr) bool) (fresh bool) {
	was := w.addrs
	w.on, w.addrs = nil, nil
	for _, a := range all {
		if a.IP.Is4() != w.group.Is4() || !a.Multicast || !a.Carrier || a.IP.IsLoopback() || a.Inner() || !on(a) {
			continue
		}
		w.addrs = append(w.addrs, a.IP)
		fresh = fresh || !slices.Contains(was, a.IP)
		if slices.ContainsFunc(w.on, func(o here.Addr) bool { return o.Index == a.Index }) {
			continue
		}
		w.on = append(w.on, a)
		// An interface that is entered already refuses; one that came back is entered anew.
		_ = w.enter(&net.Interface{Index: a.Index, Name: a.Iface})
	}
	return fresh
}

func (w *wire) send(b []byte, index int) error {
	if !egress.Open(index) {
		return egress.ErrSilent
	}
	return w.write(b, index, &net.UDPAddr{IP: w.group.AsSlice(), Port: Port})
}
