package rtc

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/pion/dtls/v3/pkg/crypto/selfsign"

	"outrider/media"
)

const (
	maxAddrs     = 16      // addresses with sockets of their own
	maxPacket    = 1500    // bytes: what fits an Ethernet frame
	socketBuffer = 4 << 20 // bytes asked of the kernel: a key frame goes to all listeners at once
)

// sockets are the port of calls. Each address has sockets of its own: a
// wildcard socket of a machine with several addresses answers from the wrong
// one, and the client then drops the path.
type sockets struct {
	listen netip.AddrPort
	cert   tls.Certificate      // of DTLS, for as long as the sockets are open
	doors  map[netip.Addr]*door // under Server.opening

	strangers atomic.Int32 // TCP connections that have not shown a password yet

	mu    sync.Mutex              // taken last
	known map[string]*participant // by the node's ICE user name
}

// openSockets listens. It fails if the port is taken, or no address is there.
func openSockets(listen netip.AddrPort) (*sockets, error) {
	cert, err := selfsign.GenerateSelfSigned()
	if err != nil {
		return nil, fmt.Errorf("make a DTLS key: %v", err)
	}
	so := &sockets{listen: listen, cert: cert, doors: make(map[netip.Addr]*door), known: make(map[string]*participant)}
	if err := so.refresh(); err != nil {
		so.close()
		return nil, err
	}
	return so, nil
}

// refresh opens doors at addresses that are new and closes those of addresses
// that are gone. It fails when none is left that was asked for.
func (so *sockets) refresh() error {
	sites, last := sites(so.listen.Addr())
	for a, d := range so.doors {
		if !slices.ContainsFunc(sites, func(p site) bool { return p.addr == a }) {
			d.close() // its address is gone already
			delete(so.doors, a)
		}
	}
	open := 0
	for _, p := range sites {
		d := so.doors[p.addr]
		if d == nil {
			var err error
			if d, err = so.open(p); err != nil {
				last = err // an address that is still being checked for doubles can be had later
				continue
			}
			so.doors[p.addr] = d
		}
		d.site = p
		if !p.inner {
			open++
		}
	}
	if open == 0 {
		if last == nil {
			last = errors.New("this machine has no address")
		}
		return last
	}
	return nil
}

func (so *sockets) close() {
	for _, d := range so.doors {
		d.close()
	}
	clear(so.doors)
}

// candidates are the ways to the node that one client is told of, as values of
// SDP attributes (RFC 8839, section 5.1; RFC 6544). UDP ranks first.
func (so *sockets) candidates(o media.Offer) []string {
	var doors []*door
	for _, d := range so.doors {
		if d.serves(o) {
			doors = append(doors, d)
		}
	}
	slices.SortFunc(doors, func(a, b *door) int { return a.addr.Compare(b.addr) })
	var udp, tcp []string
	for i, d := range doors {
		const host, hostTCP, component = 126 << 24, 99 << 24, 255
		local := (0xdfff - i) << 8
		if !o.TCPOnly {
			udp = append(udp, fmt.Sprintf("%d 1 udp %d %s %d typ host", 2*i+1, host|local|component, d.addr, d.udp.LocalAddr().(*net.UDPAddr).Port))
		}
		tcp = append(tcp, fmt.Sprintf("%d 1 tcp %d %s %d typ host tcptype passive", 2*i+2, hostTCP|local|component, d.addr, d.tcp.Addr().(*net.TCPAddr).Port))
	}
	return append(udp, tcp...)
}
