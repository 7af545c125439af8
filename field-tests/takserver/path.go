package takserver

import (
	"context"
	"errors"
	"net"
	"sync"
)

// A Path is the network between one node and a Server. It is safe for concurrent use.
type Path struct {
	Server *Server
	// OneWay gives the path a certificate that writes to a group which it cannot read, so that its
	// connections do not hear each other. Set it while the path has no connection.
	OneWay bool

	mu       sync.Mutex
	conns    []net.Conn
	restored chan struct{} // nil unless the path is cut
}

// Dial returns a connection in memory, unless the path is cut.
func (p *Path) Dial(context.Context) (net.Conn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.restored != nil {
		return nil, errors.New("the network is unreachable")
	}
	conn := p.Server.dial(p.OneWay)
	p.conns = append(p.conns, conn)
	return conn, nil
}

// Cut ends the path's connections, and refuses new ones until Restore is called.
func (p *Path) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, conn := range p.conns {
		conn.Close()
	}
	p.conns = nil
	if p.restored == nil {
		p.restored = make(chan struct{})
	}
}

// Restore ends a Cut.
func (p *Path) Restore() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.restored != nil {
		close(p.restored)
		p.restored = nil
	}
}

// WaitRestored waits until the path is not cut, or ctx ends.
func (p *Path) WaitRestored(ctx context.Context) {
	p.mu.Lock()
	restored := p.restored
	p.mu.Unlock()
	if restored != nil {
		select {
		case <-restored:
		case <-ctx.Done():
		}
	}
}
