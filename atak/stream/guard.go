package stream

import (
	"net"
	"sync"
)

// Guard bounds a listener's connections, in all and of one source address. It calls
// over for each that it closes as one too many.
func Guard(l net.Listener, all, ofOne int, over func()) net.Listener {
	return &guard{Listener: l, most: all, ofOne: ofOne, over: over, by: make(map[string]int)}
}

type guard struct {
	net.Listener
	most, ofOne int
	over        func()

	mu  sync.Mutex
	all int
	by  map[string]int
}

// Accept returns the next connection that is not one too many.
func (g *guard) Accept() (net.Conn, error) {
	for {
		c, err := g.Listener.Accept()
		if err != nil {
			return nil, err
		}
		host, _, _ := net.SplitHostPort(c.RemoteAddr().String())
		g.mu.Lock()
		full := g.all >= g.most || g.by[host] >= g.ofOne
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
	if g.by[host]--; g.by[host] == 0 {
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
