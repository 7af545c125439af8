package stream

import (
	"net"
	"sync"
)

// Guard limits a listener's open connections, in total and per source address. It closes each
// connection beyond a limit, and calls over for it.
func Guard(l net.Listener, all, maxPerSource int, over func()) net.Listener {
	return &guard{Listener: l, maxTotal: all, maxPerSource: maxPerSource, over: over, by: make(map[string]int)}
}

type guard struct {
	net.Listener
	maxTotal, maxPerSource int
	over                   func()

	mu  sync.Mutex
	all int
	by  map[string]int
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
		full := g.all >= g.maxTotal || g.by[host] >= g.maxPerSource
		if !full {
			g.all, g.by[host] = g.all+1, g.by[host]+1
		}
		g.mu.Unlock()
		if !full {
			return &guarded{Conn: c, leave: sync.OnceFunc(func() { g.leave(host) })}, nil
		}
		g.over()
		c.Close()
	}
}

func (g *guard) leave(host string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.all--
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
