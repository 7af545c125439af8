package week

import (
	"context"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/cla/p2p"
	"outrider/mesh/identity"
	"outrider/node"
	"outrider/node/reach"
)

// A Site connects nodes in virtual time that are all in reach of each other. Their links,
// API sockets and gateway ports are in memory.
type Site struct {
	air   *memNetwork
	apart realTimePool

	mu        sync.Mutex
	nodes     []identity.NodeID     // all that have ever started
	listeners map[string]*memSocket // by socket path or address
}

// AtSite runs test in virtual time. A process can do this only once, because libraries
// keep channels and timers that belong to the first virtual clock.
func AtSite(t *testing.T, test func(*testing.T, *Site)) {
	a := newRealTimePool()
	defer a.close()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(began)) // sets the virtual clock, which starts in 2000
		test(t, &Site{air: newMemNetwork(1), apart: a, listeners: map[string]*memSocket{}})
	})
}

// Adjust puts a node on the site. It turns off what needs a real socket: a goroutine that
// waits on one stops virtual time.
func (s *Site) Adjust(o *node.Options) {
	o.Config.Page.Listen, o.Config.Page.MDNS = nil, false
	o.Around = node.Around{
		Links: s.links, Finder: s.air.finder, Apart: s.apart.do, Synced: func() bool { return true },
		Listen: s.listenSocket, ListenGateway: s.listen, DialGateway: s.dialGateway,
	}
}

func (s *Site) links(c p2p.Config) (reach.Links, error) {
	id := c.Key.Public().NodeID()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, other := range s.nodes {
		if other != id {
			s.air.setInRange(id, other, true)
		}
	}
	s.nodes = append(s.nodes, id)
	return s.air.links(c)
}

// listenSocket listens under the path that clients use. A node names its directory by a file descriptor.
func (s *Site) listenSocket(path string) (net.Listener, error) {
	dir, err := filepath.EvalSymlinks(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	return s.listen(filepath.Join(dir, filepath.Base(path)))
}

func (s *Site) listen(addr string) (net.Listener, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listeners[addr] = newMemSocket()
	return s.listeners[addr], nil
}

// dialGateway adds a buffer in each direction, as TCP has: both gateways write before they read.
func (s *Site) dialGateway(ctx context.Context, addr string) (net.Conn, error) {
	far, err := s.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	conn, near := newDuplex()
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // both ends see a failure as a closed connection
		to.Close()
	}
	go forward(far, near)
	go forward(near, far)
	return conn, nil
}

// Dial connects to a node's API socket, or to the address of its gateway.
func (s *Site) Dial(ctx context.Context, addr string) (net.Conn, error) {
	s.mu.Lock()
	l := s.listeners[addr]
	s.mu.Unlock()
	if l != nil {
		if c, err := l.dial(ctx); err == nil || ctx.Err() != nil {
			return c, err
		}
	}
	return nil, fmt.Errorf("week: dial %s: %w", addr, syscall.ECONNREFUSED)
}
