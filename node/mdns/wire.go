package mdns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"
	"golang.org/x/time/rate"

	"outrider/mesh/egress"
)

// A wire is the multicast socket for one IP version.
type wire struct {
	conn  net.PacketConn
	group netip.Addr
	read  func(b []byte) (n, index int, from net.Addr, err error)
	write func(b []byte, index int, to net.Addr) error
	enter func(ifi *net.Interface) error // joins the multicast group on an interface

	joined map[int]bool // interfaces, by index
}

// A receivedPacket is a packet with the socket and interface on which to answer it.
type receivedPacket struct {
	packet []byte
	wire   *wire
	index  int // of the interface
	from   netip.AddrPort
}

// listen opens a socket that shares the port with the machine's other responders.
func listen(ctx context.Context, network, addr string) (net.PacketConn, error) {
	lc := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		var opt error
		err := c.Control(func(fd uintptr) {
			opt = errors.Join(unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, 1),
				unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1))
		})
		return errors.Join(err, opt)
	}}
	return lc.ListenPacket(ctx, network, addr)
}

// hopLimit is what RFC 6762, section 11, expects of packets.
const hopLimit = 255

func wire4(ctx context.Context) (*wire, error) {
	conn, err := listen(ctx, "udp4", fmt.Sprintf("0.0.0.0:%d", port))
	if err != nil {
		return nil, err
	}
	p := ipv4.NewPacketConn(conn)
	if err := p.SetControlMessage(ipv4.FlagInterface, true); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	if err := errors.Join(p.SetMulticastTTL(hopLimit), p.SetTTL(hopLimit)); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	w := &wire{conn: conn, group: group4, joined: map[int]bool{}}
	w.read = func(b []byte) (int, int, net.Addr, error) {
		n, cm, from, err := p.ReadFrom(b)
		if cm == nil {
			return n, 0, from, err
		}
		return n, cm.IfIndex, from, err
	}
	w.write = func(b []byte, index int, to net.Addr) error {
		if !egress.Open(index) {
			return nil
		}
		_, err := p.WriteTo(b, &ipv4.ControlMessage{IfIndex: index}, to)
		return err
	}
	w.enter = func(ifi *net.Interface) error { return p.JoinGroup(ifi, &net.UDPAddr{IP: group4.AsSlice()}) }
	return w, nil
}

func wire6(ctx context.Context) (*wire, error) {
	conn, err := listen(ctx, "udp6", fmt.Sprintf("[::]:%d", port))
	if err != nil {
		return nil, err
	}
	p := ipv6.NewPacketConn(conn)
	if err := p.SetControlMessage(ipv6.FlagInterface, true); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	if err := errors.Join(p.SetMulticastHopLimit(hopLimit), p.SetHopLimit(hopLimit)); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	w := &wire{conn: conn, group: group6, joined: map[int]bool{}}
	w.read = func(b []byte) (int, int, net.Addr, error) {
		n, cm, from, err := p.ReadFrom(b)
		if cm == nil {
			return n, 0, from, err
		}
		return n, cm.IfIndex, from, err
	}
	w.write = func(b []byte, index int, to net.Addr) error {
		if !egress.Open(index) {
			return nil
		}
		_, err := p.WriteTo(b, &ipv6.ControlMessage{IfIndex: index}, to)
		return err
	}
	w.enter = func(ifi *net.Interface) error { return p.JoinGroup(ifi, &net.UDPAddr{IP: group6.AsSlice()}) }
	return w, nil
}

// multicastInterfaces returns the interfaces that are up and support multicast, except loopback.
func multicastInterfaces() []net.Interface {
	ifis, err := net.Interfaces()
	if err != nil {
		return nil
	}
	const need = net.FlagUp | net.FlagMulticast
	return slices.DeleteFunc(ifis, func(i net.Interface) bool { return i.Flags&need != need || i.Flags&net.FlagLoopback != 0 })
}

// join joins the multicast group on those of the interfaces where it has not joined yet, and
// reports whether it joined on any. A failed join is retried on the next call.
func (w *wire) join(ifis []net.Interface) (fresh bool) {
	up := map[int]bool{}
	for _, ifi := range ifis {
		up[ifi.Index] = true
		if w.joined[ifi.Index] {
			continue
		}
		// The kernel keeps the membership of an interface that was down.
		if err := w.enter(&ifi); err == nil || errors.Is(err, unix.EADDRINUSE) {
			w.joined[ifi.Index], fresh = true, true
		}
	}
	for index := range w.joined {
		if !up[index] {
			delete(w.joined, index)
		}
	}
	return fresh
}

// listenTo passes on received packets until the socket is closed. It reads at most readPerSecond
// bytes a second, and the kernel drops the rest.
func (w *wire) listenTo(ctx context.Context, to chan<- receivedPacket) error {
	buf, pace := make([]byte, maxQuestion), rate.NewLimiter(readPerSecond, readPerSecond/10)
	for {
		n, index, src, err := w.read(buf)
		if err != nil {
			return err
		}
		if pace.WaitN(ctx, max(n, minPacketCost)) != nil {
			return nil // ctx ends
		}
		from, ok := src.(*net.UDPAddr)
		if !ok || index == 0 {
			continue
		}
		ap := from.AddrPort()
		select {
		case to <- receivedPacket{append([]byte(nil), buf[:n]...), w, index, netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())}:
		case <-ctx.Done():
			return nil
		}
	}
}

// all multicasts a packet on an interface.
func (w *wire) all(b []byte, index int) error {
	return w.write(b, index, &net.UDPAddr{IP: w.group.AsSlice(), Port: port})
}
