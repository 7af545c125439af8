package gossip

import (
	"sync"
	"time"
)

// foreign counts the packets and streams that no key of this node decrypts.
type foreign struct {
	mu   sync.Mutex
	n    uint64
	last time.Time
}

func (f *foreign) note(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.n++
	f.last = now
}

// Foreign returns the number of packets and streams since the start that no key of this network
// decrypts, and the time of the last. They mean that another network uses the port, that this
// node or a neighbour has an old key, or that somebody sends junk.
func (g *Gossip) Foreign() (n uint64, last time.Time) {
	g.foreign.mu.Lock()
	defer g.foreign.mu.Unlock()
	return g.foreign.n, g.foreign.last
}
