package rtc

import (
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"
)

// Limits of TCP connections.
const (
	waitingSpeech       = 32 << 10  // audio bytes queued per client, about 4 s of one speaker; more is dropped
	waitingVideo        = 256 << 10 // the same for video, which therefore cannot displace audio
	waitingMost         = 2 * (waitingSpeech + waitingVideo)
	kernelBuffer        = 64 << 10         // small, because data in the kernel adds delay and cannot be dropped
	readPackets         = 64               // received packets buffered per connection
	unauthenticatedTime = 10 * time.Second // how long a connection may stay open without being matched to a client
	maxStreams          = 2048
	closeFlushTime      = 50 * time.Millisecond // time to send the final DTLS alert
)

// streams is a TCP listener that tracks its open connections.
type streams struct {
	*net.TCPListener

	mu   sync.Mutex
	open map[netip.AddrPort]*stream
}

// Accept returns connections whose writes never block pion.
func (l *streams) Accept() (net.Conn, error) {
	for {
		conn, err := l.AcceptTCP()
		if errors.Is(err, net.ErrClosed) {
			return nil, err
		} else if err != nil { // probably out of file descriptors; on an error pion would stop accepting
			time.Sleep(100 * time.Millisecond)
			continue
		}
		far := conn.RemoteAddr().(*net.TCPAddr).AddrPort()
		s := &stream{Conn: conn, of: l, far: netip.AddrPortFrom(far.Addr().Unmap(), far.Port()), wake: make(chan struct{}, 1), done: make(chan struct{})}
		l.mu.Lock()
		room := len(l.open) < maxStreams
		if room {
			l.open[s.far] = s
		}
		l.mu.Unlock()
		if room {
			_ = conn.SetWriteBuffer(kernelBuffer)
			go s.drain()
			return s, nil
		}
		_ = conn.Close()
	}
}

func (l *streams) from(far netip.AddrPort) *stream {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.open[far]
}

// A stream is a client's TCP connection with a write queue, so that forwarding never blocks.
type stream struct {
	net.Conn
	of         *streams
	far        netip.AddrPort
	wake, done chan struct{}

	mu            sync.Mutex
	waiting       []byte
	speech, video int // queued bytes of audio and of video
	closed        bool
}

// reserve accounts for a packet that is about to be written. It returns false if too much audio or
// video, respectively, is queued.
func (s *stream) reserve(size int, video bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	count, limit := &s.speech, waitingSpeech
	if video {
		count, limit = &s.video, waitingVideo
	}
	if *count+size > limit {
		return false
	}
	*count += size
	return true
}

// Write queues one framed packet, whole or not at all.
func (s *stream) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return 0, net.ErrClosed
	}
	if len(s.waiting)+len(b) <= waitingMost {
		s.waiting = append(s.waiting, b...)
		s.poke()
	}
	return len(b), nil
}

func (s *stream) poke() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// drain writes the queue to the connection until the connection ends.
func (s *stream) drain() {
	defer close(s.done)
	defer s.Conn.Close()
	var out []byte
	for last := false; !last; {
		<-s.wake
		s.mu.Lock()
		out, s.waiting = s.waiting, out[:0]
		s.speech, s.video = 0, 0
		last = s.closed
		s.mu.Unlock()
		if _, err := s.Conn.Write(out); err != nil {
			return
		}
	}
}

func (s *stream) Close() error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	_ = s.SetWriteDeadline(time.Now().Add(closeFlushTime))
	s.poke()
	<-s.done
	s.of.mu.Lock()
	defer s.of.mu.Unlock()
	if s.of.open[s.far] == s {
		delete(s.of.open, s.far)
	}
	return nil
}

// tcpMux is an ice.TCPMux that selects the listener by local address. Pion's own multi-port mux
// would offer every port at every address.
type tcpMux map[netip.Addr]*listener

func (t tcpMux) GetConnByUfrag(ufrag string, isIPv6 bool, local net.IP) (net.PacketConn, error) {
	a, _ := netip.AddrFromSlice(local)
	d := t[a.Unmap()]
	if d == nil || d.tcp == nil {
		return nil, errors.New("no TCP port at that address")
	}
	return d.tcp.GetConnByUfrag(ufrag, isIPv6, local)
}

func (t tcpMux) RemoveConnByUfrag(ufrag string) {
	for _, d := range t {
		if d.tcp != nil {
			d.tcp.RemoveConnByUfrag(ufrag)
		}
	}
}

// Close does nothing: the sockets outlive each client.
func (t tcpMux) Close() error { return nil }
