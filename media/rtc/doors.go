package rtc

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"github.com/pion/ice/v4"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"outrider/media"
	"outrider/mesh/egress"
)

// A site is a local address at which the node can listen for media.
type site struct {
	addr netip.Addr
	// If inner is set, only clients on this machine may use the address. Browsers exclude
	// loopback from ICE. So a node that is set to listen only on loopback must also accept
	// local browsers at the machine's other addresses.
	inner bool
	up    bool // the interface has a carrier; browsers ignore the others
}

// sites returns the addresses at which to listen now, given the configured address:
//   - for a specific address, only that address;
//   - for the unspecified address, all addresses of that family;
//   - for loopback, loopback and, as inner sites, the machine's other addresses.
func sites(listen netip.Addr) (out []site, err error) {
	if !listen.IsUnspecified() {
		out = append(out, site{addr: listen, up: true})
	}
	if !listen.IsUnspecified() && !listen.IsLoopback() {
		return out, nil
	}
	list, err := net.Interfaces()
	for _, i := range list {
		if i.Flags&net.FlagUp == 0 {
			continue
		}
		addrs, _ := i.Addrs() // an interface that has gone meanwhile has none
		for _, a := range addrs {
			n, ok := a.(*net.IPNet)
			if !ok {
				continue
			}
			ip, _ := netip.AddrFromSlice(n.IP)
			p := site{addr: ip.Unmap(), inner: listen.IsLoopback(), up: i.Flags&net.FlagRunning != 0}
			if p.wanted(listen) && !slices.ContainsFunc(out, func(o site) bool { return o.addr == p.addr }) {
				out = append(out, p)
			}
		}
	}
	// Loopback last: it serves clients on this machine only.
	slices.SortStableFunc(out, func(a, b site) int { return boolInt(a.addr.IsLoopback()) - boolInt(b.addr.IsLoopback()) })
	return out[:min(len(out), maxAddrs)], err
}

func boolInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// wanted reports whether a client could use the address. An IPv6 link-local address is useless
// without an interface name, which differs at the other end.
func (p site) wanted(listen netip.Addr) bool {
	if p.addr.Is6() && p.addr.IsLinkLocalUnicast() {
		return false
	}
	if p.inner {
		return p.up && !p.addr.IsLoopback()
	}
	return p.addr.Is4() == listen.Is4()
}

// A listener holds the UDP and TCP sockets of one site.
type listener struct {
	site
	udp     *ice.UDPMuxDefault
	tcp     *ice.TCPMuxDefault // nil, as is streams, if the site has UDP only
	streams *streams
}

// open listens at a site.
func (so *sockets) open(p site) (*listener, error) {
	var c net.ListenConfig
	if p.inner {
		c.Control = acceptLoopbackOnly
	}
	at := netip.AddrPortFrom(p.addr, so.listen.Port()).String()
	conn, err := c.ListenPacket(context.Background(), "udp", at)
	if err != nil {
		return nil, err
	}
	udp := conn.(*net.UDPConn)
	_ = udp.SetReadBuffer(socketBuffer) // the kernel may grant less
	_ = udp.SetWriteBuffer(socketBuffer)
	socket, err := newBatched(udp, so.batch)
	if err != nil {
		return nil, errors.Join(err, udp.Close())
	}
	d := &listener{site: p, udp: ice.NewUDPMuxDefault(ice.UDPMuxParams{UDPConn: socket, Logger: pionLogger{so.log, "udp"}})}
	l, err := egress.Listen(context.Background(), c, at)
	if p.inner && errors.Is(err, unix.EPERM) {
		return d, nil // recent kernels reserve TCP filters for CAP_NET_ADMIN; clients on this machine can use UDP
	} else if err != nil {
		return nil, errors.Join(err, d.udp.Close())
	}
	d.streams = &streams{TCPListener: l.(*net.TCPListener), open: map[netip.AddrPort]*stream{}}
	d.tcp = ice.NewTCPMuxDefault(ice.TCPMuxParams{
		Listener: d.streams, Logger: pionLogger{so.log, "tcp"}, ReadBufferSize: readPackets, FirstStunBindTimeout: unauthenticatedTime, AliveDurationForConnFromStun: unauthenticatedTime,
	})
	return d, nil
}

func (d *listener) close() {
	_ = d.udp.Close()
	if d.tcp != nil {
		_ = d.tcp.Close()
	}
}

// serves reports whether the listener is offered to a client as a candidate.
func (d *listener) serves(o media.Offer) bool {
	return o.Loopback && d.up || !o.Loopback && !d.inner && !d.addr.IsLoopback()
}

// acceptLoopbackOnly attaches a socket filter that accepts only packets from the loopback
// interface, which carries everything that this machine sends to itself. The kernel silently drops
// the rest.
func acceptLoopbackOnly(_, _ string, c syscall.RawConn) error {
	list, err := net.Interfaces()
	if err != nil {
		return err
	}
	lo := slices.IndexFunc(list, func(i net.Interface) bool { return i.Flags&net.FlagLoopback != 0 })
	if lo < 0 {
		return errors.New("there is no loopback interface")
	}
	raw, err := bpf.Assemble([]bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtInterfaceIndex},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: uint32(list[lo].Index), SkipFalse: 1},
		bpf.RetConstant{Val: 1 << 16}, // all bytes of the packet
		bpf.RetConstant{Val: 0},
	})
	if err != nil {
		return err
	}
	code := make([]unix.SockFilter, len(raw))
	for i, r := range raw {
		code[i] = unix.SockFilter{Code: r.Op, Jt: r.Jt, Jf: r.Jf, K: r.K}
	}
	var set error
	err = c.Control(func(fd uintptr) {
		set = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]})
		set = errors.Join(set, unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_LOCK_FILTER, 1)) // radio silence must not replace it
	})
	return errors.Join(err, set)
}
