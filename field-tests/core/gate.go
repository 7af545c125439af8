package core

import "sync"

// A gate blocks the Backhaul proxy's traffic while it is shut. It can shut by itself after a
// number of bytes. Call init before use.
type gate struct {
	mu      sync.Mutex
	changed *sync.Cond
	open    bool
	left    int64 // bytes until it shuts, if limited
	limited bool
	closed  bool // close was called
}

func (g *gate) init() {
	g.changed = sync.NewCond(&g.mu)
	g.open = true
}

func (g *gate) set(open bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.open, g.limited = open, false
	g.changed.Broadcast()
}

func (g *gate) limit(bytes int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.open = true
	g.limited = true
	g.left = bytes
	g.changed.Broadcast()
}

func (g *gate) isShut() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.open
}

func (g *gate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
	g.changed.Broadcast()
}

// pass blocks while the gate is shut, and then counts n bytes against the limit. It returns
// false once close has been called.
func (g *gate) pass(n int64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for !g.open && !g.closed {
		g.changed.Wait()
	}
	if g.limited && n > 0 {
		g.left -= n
		if g.left < 0 {
			g.open, g.limited = false, false
		}
	}
	return !g.closed
}
