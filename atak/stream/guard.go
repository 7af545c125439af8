package stream

import (
	"net"
	"sync"
)

// Guard limits a listener's open connections, in total and per source address. It closes each
// connection beyond a limit, and calls onRefused for it.
func Guard(l net.Listener, maxTotal, maxPerSource int, onRefused func()) net.Listener {
	return &guard{Listener: l, maxTotal: maxTotal, maxPerSource: maxPerSource, onRefused: onRefused, by: make(map[string]int)}
}

type guard struct {
	net.Listener
	maxTotal, maxPerSource int
	onRefused              func()

	mu    sync.Mutex
	total int            // open connections
	by    map[string]int // open connections by source address
}

// Accept returns the next connection that is within the limits.
func (g *guard) Accept() (net.Conn, error) {
	for {
		c, err := g.Listener.Accept()
		if err != nil {
			return nil, err
		}
		host, _, _ := net.SplitHostPort(c.RemoteAddr().String())
		g.mu.Lock()
		full := g.total >= g.maxTotal || g.by[host] >= g.maxPerSource
		if !full {
			g.total, g.by[host] = g.total+1, g.by[host]+1
		}
		g.mu.Unlock()
		if !full {
			return &guarded{Conn: c, leave: sync.OnceFunc(func() { g.leave(host) })}, nil
		}
		g.onRefused()
		c.Close()
	}
}

func (g *guard) leave(host string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.total--
	g.by[host]--
	if g.by[host] == 0 {
		delete(g.by, host)
	}
}

type guarded struct {
	net.Conn
	leave func()
}

func (c *guarded) Close() error {
	c.leave()
	return c.Conn.Close()
}

// NetConn returns the socket, as the method of tls.Conn does.
func (c *guarded) NetConn() net.Conn { return c.Conn }
