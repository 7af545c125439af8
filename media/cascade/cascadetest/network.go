// Package cascadetest joins buses in memory, by links with a rate, a delay and
// loss. It works in real time and inside testing/synctest.
package cascadetest

import (
	"context"
	"crypto/sha256"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"outrider/media/cascade"
	"outrider/mesh/identity"
)

// A Shape is what a link is like, in each direction.
type Shape struct {
	Rate  int           // bit/s; 0: without limit
	Delay time.Duration // one way
	Loss  float64       // 0 to 1; the link itself repeats what is lost, and all behind it waits

	NoUDP bool // datagrams are lost
	Dead  bool // nothing arrives, and neither node is told
}

// A Count is what has been sent over a link in one direction.
type Count struct {
	Packets, Bytes int // with the headers of IPv4 and UDP or TCP
	Datagrams      int // of the packets
	Yields         int // how often files were asked to yield
	Spare          int // the last rate that was left to them
}

// A Network is some buses and the links between them. It ends with the test.
type Network struct {
	t          testing.TB
	dial, lost atomic.Pointer[func(identity.NodeID)]

	mu   sync.Mutex
	ends map[[2]*cascade.Bus]*end
	made uint64
}

// New makes a network without nodes.
func New(t testing.TB) *Network { return &Network{t: t, ends: map[[2]*cascade.Bus]*end{}} }

// Node adds a node whose id is made of a name.
func (n *Network) Node(name string) *cascade.Bus { return n.NodeWithID(sha256.Sum256([]byte(name))) }

// NodeWithID adds a node.
func (n *Network) NodeWithID(id identity.NodeID) *cascade.Bus {
	tell := func(hook *atomic.Pointer[func(identity.NodeID)]) func() {
		return func() {
			if f := hook.Load(); f != nil {
				go (*f)(id)
			}
		}
	}
	b := cascade.New(cascade.Config{Self: id, Lanes: lanes{}, Dial: tell(&n.dial), Lost: tell(&n.lost)})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- b.Run(ctx) }()
	n.t.Cleanup(func() { cancel(); <-done })
	return b
}

// OnDial has f called whenever a node asks for links.
func (n *Network) OnDial(f func(identity.NodeID)) { n.dial.Store(&f) }

// OnLost has f called whenever a node has no way left to another of a topic.
func (n *Network) OnLost(f func(identity.NodeID)) { n.lost.Store(&f) }

// Link makes two nodes neighbours, or gives their link another shape.
func (n *Network) Link(a, b *cascade.Bus, s Shape) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if e := n.ends[[2]*cascade.Bus{a, b}]; e != nil {
		e.reshape(s)
		e.other.reshape(s)
		return
	}
	n.made += 2
	x, y := newEnd(b.Self(), s, n.made), newEnd(a.Self(), s, n.made+1)
	x.other, y.other, x.info.Dialled = y, x, true
	n.ends[[2]*cascade.Bus{a, b}], n.ends[[2]*cascade.Bus{b, a}] = x, y
	x.hear, x.detach = a.Attach(x)
	y.hear, y.detach = b.Attach(y)
	go x.carry()
	go y.carry()
	n.t.Cleanup(x.cut)
}

// Cut ends a link, and both nodes know at once.
func (n *Network) Cut(a, b *cascade.Bus) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if e := n.ends[[2]*cascade.Bus{a, b}]; e != nil {
		e.cut()
		delete(n.ends, [2]*cascade.Bus{a, b})
		delete(n.ends, [2]*cascade.Bus{b, a})
	}
}

// Kill makes all links of a node Dead.
func (n *Network) Kill(a *cascade.Bus) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for pair, e := range n.ends {
		if pair[0] == a || pair[1] == a {
			e.reshape(Shape{Dead: true})
		}
	}
}

// Sent counts what one node has sent to another since their link was made.
func (n *Network) Sent(from, to *cascade.Bus) Count {
	n.mu.Lock()
	e := n.ends[[2]*cascade.Bus{from, to}]
	n.mu.Unlock()
	if e == nil {
		return Count{}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.count
}
