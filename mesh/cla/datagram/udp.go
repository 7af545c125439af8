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

// A Link is what a lane lies beside.
type Link interface{ Info() cla.Info }

// Lanes makes ways for datagrams beside links.
type Lanes interface {
	// Open makes one to a link's neighbour. hear gets what comes by it, must not
	// keep it, and says whether it was the neighbour's newest.
	Open(to Link, hear func(sealed []byte) bool) (Lane, error)
}

// A Lane carries datagrams to one neighbour.
type Lane interface {
	// Here is the port and index that the neighbour is to send to.
	Here() (port, index uint16)
	// There takes the neighbour's.
	There(port, index uint16)
	// Send sends a datagram or loses it. It does not wait, and is called by one at a time.
	Send(sealed []byte)
	Close()
}

var errNoAddress = errors.New("datagram: no address of ours leads to the neighbour")

// UDP returns lanes that begin at these addresses. A socket is open while a
// lane uses it. Where its port is taken the system chooses another.
func UDP(at []netip.AddrPort) Lanes { return &udp{at: at, sockets: map[netip.AddrPort]*socket{}} }

type udp struct {
	at []netip.AddrPort

	mu      sync.Mutex // guards sockets, their lanes and where those lead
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

	to    netip.AddrPort // the address is the link's, whatever a neighbour says
	there uint16
	buf   []byte
}

func (u *udp) Open(to Link, hear func([]byte) bool) (Lane, error) {
	remote, err := netip.ParseAddrPort(to.Info().Addr)
	if err != nil {
		return nil, errNoAddress
	}
	remote = netip.AddrPortFrom(remote.Addr().Unmap(), remote.Port())
	at, ok := u.towards(remote)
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
		_ = conn.SetReadBuffer(1 << 20) // a key frame comes at once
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

// towards finds the address of ours that the system sends from to a neighbour.
func (u *udp) towards(remote netip.AddrPort) (netip.AddrPort, bool) {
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
		if from.Addr().Unmap() == l.to.Addr() { // a router between may give it another port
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
	if l.there = index; l.to.Port() == 0 {
		l.to = netip.AddrPortFrom(l.to.Addr(), port)
	}
}

func (l *udpLane) Send(sealed []byte) {
	l.udp.mu.Lock()
	to := l.to
	l.buf = append(binary.BigEndian.AppendUint16(l.buf[:0], l.there), sealed...)
	l.udp.mu.Unlock()
	if !egress.Allowed(to.Addr()) {
		return
	}
	// A full socket loses it. On a busy processor the time may be over before the first try.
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
	if delete(l.socket.lanes, l.index); !egress.Restricted() {
		l.udp.closeUnused(l.socket)
		return
	}
	// Under radio silence the peer is not told, and a closed port would answer it with ICMP.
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
