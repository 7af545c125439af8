package datagram

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/egress"
)

// A Link is an established mesh connection to a neighbour. A Lane is opened beside it, to the
// same neighbour.
type Link interface{ Info() cla.Info }

// Lanes opens datagram paths alongside links.
type Lanes interface {
	// Open opens a Lane to a link's neighbour. The callback receives each datagram and must not
	// retain it. The callback returns true if the datagram was authentic and the newest so far;
	// the lane then sends to the port that this datagram came from.
	Open(to Link, hear func(sealed []byte) bool) (Lane, error)
}

// A Lane is an unreliable datagram path to one neighbour.
type Lane interface {
	// Here returns the local port, and the index that identifies this lane on it.
	Here() (port, index uint16)
	// There sets the neighbour's port and index.
	There(port, index uint16)
	// Send sends a datagram, or drops it rather than wait. It must not be called concurrently.
	Send(sealed []byte)
	Close()
}

var errNoAddress = errors.New("datagram: no address of ours leads to the neighbour")

// UDP returns Lanes that send from the given local addresses. A socket is open only while a
// lane uses it. If its port is taken, the system chooses another.
func UDP(at []netip.AddrPort) Lanes { return &udp{at: at, sockets: map[netip.AddrPort]*socket{}} }

type udp struct {
	at []netip.AddrPort

	mu      sync.Mutex // guards sockets, their lanes, and the lanes' destinations
	sockets map[netip.AddrPort]*socket
}

type socket struct {
	at    netip.AddrPort
	conn  *net.UDPConn
	lanes map[uint16]*udpLane
}

type udpLane struct {
	udp    *udp
	socket *socket
	index  uint16
	hear   func([]byte) bool

	to          netip.AddrPort // the IP address is always the link's, whatever the neighbour claims
	remoteIndex uint16         // the neighbour's index for this lane
	buf         []byte
}

func (u *udp) Open(to Link, hear func([]byte) bool) (Lane, error) {
	remote, err := netip.ParseAddrPort(to.Info().Addr)
	if err != nil {
		return nil, errNoAddress
	}
	remote = netip.AddrPortFrom(remote.Addr().Unmap(), remote.Port())
	at, ok := u.localAddrFor(remote)
	if !ok {
		return nil, errNoAddress
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	s := u.sockets[at]
	if s == nil {
		conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
		if err != nil {
			conn, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(at.Addr(), 0)))
		}
		if err != nil {
			return nil, fmt.Errorf("datagram: open a port: %w", err)
		}
		_ = conn.SetReadBuffer(1 << 20) // a video key frame arrives as a burst
		s = &socket{at, conn, map[uint16]*udpLane{}}
		u.sockets[at] = s
		go u.read(s)
	}
	l := &udpLane{udp: u, socket: s, index: uint16(rand.Uint32()), hear: hear, to: netip.AddrPortFrom(remote.Addr(), 0)}
	for s.lanes[l.index] != nil {
		l.index++
	}
	s.lanes[l.index] = l
	return l, nil
}

// localAddrFor returns the configured address from which the system routes to remote.
func (u *udp) localAddrFor(remote netip.AddrPort) (netip.AddrPort, bool) {
	for _, at := range u.at {
		if at.Addr().IsUnspecified() {
			return at, true
		}
	}
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(remote)) // sends nothing
	if err != nil {
		return netip.AddrPort{}, false
	}
	defer c.Close()
	from := c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
	for _, at := range u.at {
		if at.Addr().Unmap() == from {
			return at, true
		}
	}
	for _, at := range u.at {
		if at.Addr().IsLoopback() && from.IsLoopback() && at.Addr().Is4() == from.Is4() {
			return at, true
		}
	}
	return netip.AddrPort{}, false
}

func (u *udp) read(s *socket) {
	buf := make([]byte, 2048)
	for {
		n, from, err := s.conn.ReadFromUDPAddrPort(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil || n < 2 {
			continue
		}
		u.mu.Lock()
		l := s.lanes[binary.BigEndian.Uint16(buf)]
		u.mu.Unlock()
		if l == nil || !l.hear(buf[2:n]) {
			continue
		}
		u.mu.Lock()
		if from.Addr().Unmap() == l.to.Addr() { // a NAT may have changed the port
			l.to = netip.AddrPortFrom(l.to.Addr(), from.Port())
		}
		u.mu.Unlock()
	}
}

func (l *udpLane) Here() (port, index uint16) {
	return l.socket.conn.LocalAddr().(*net.UDPAddr).AddrPort().Port(), l.index
}

func (l *udpLane) There(port, index uint16) {
	l.udp.mu.Lock()
	defer l.udp.mu.Unlock()
	l.remoteIndex = index
	if l.to.Port() == 0 {
		l.to = netip.AddrPortFrom(l.to.Addr(), port)
	}
}

func (l *udpLane) Send(sealed []byte) {
	l.udp.mu.Lock()
	to := l.to
	l.buf = append(binary.BigEndian.AppendUint16(l.buf[:0], l.remoteIndex), sealed...)
	l.udp.mu.Unlock()
	if !egress.Allowed(to.Addr()) {
		return
	}
	// A full socket drops the datagram. Try twice, because on a busy processor the deadline may
	// pass before the first write.
	for range 2 {
		_ = l.socket.conn.SetWriteDeadline(time.Now().Add(20 * time.Millisecond))
		if _, err := l.socket.conn.WriteToUDPAddrPort(l.buf, to); !errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
	}
}

func (l *udpLane) Close() {
	l.udp.mu.Lock()
	defer l.udp.mu.Unlock()
	delete(l.socket.lanes, l.index)
	if !egress.Restricted() {
		l.udp.closeUnused(l.socket)
		return
	}
	// Under radio silence the peer is not told that the lane has closed, and may keep sending.
	// A closed port would answer with ICMP, so the socket stays open for a while.
	time.AfterFunc(10*time.Minute, func() {
		l.udp.mu.Lock()
		defer l.udp.mu.Unlock()
		l.udp.closeUnused(l.socket)
	})
}

func (u *udp) closeUnused(s *socket) {
	if len(s.lanes) == 0 && u.sockets[s.at] == s {
		delete(u.sockets, s.at)
		_ = s.conn.Close()
	}
}
