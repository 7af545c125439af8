// Package cascadetest connects cascade buses in memory, over simulated links with a rate, a
// delay and loss. It works in real time and inside testing/synctest. Start with [New], add
// buses with [Network.Node], and connect them with [Network.Link].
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

// A Shape describes a link. It applies to each direction separately.
type Shape struct {
	Rate  int           // bit/s; 0: without limit
	Delay time.Duration // one way
	Loss  float64       // 0 to 1; a lost reliable frame is retransmitted and delays those behind it

	NoUDP bool // datagrams are lost
	Dead  bool // nothing arrives, and neither node is told
}

// A Count holds the traffic counters of one direction of a link.
type Count struct {
	Packets, Bytes int // with the headers of IPv4 and UDP or TCP
	Datagrams      int // how many of the packets were datagrams
	Yields         int // how often the bus asked file transfers to slow down
	Spare          int // the rate that the last such request left for files
}

// A Network is a set of buses and the links between them. It is shut down when the test ends.
type Network struct {
	t          testing.TB
	dial, lost atomic.Pointer[func(identity.NodeID)]

	mu   sync.Mutex
	ends map[[2]*cascade.Bus]*end
	made uint64 // link ends created so far; seeds their packet loss
}

// New makes a network without nodes.
func New(t testing.TB) *Network { return &Network{t: t, ends: map[[2]*cascade.Bus]*end{}} }

// Node adds a node whose ID is the hash of name, and returns its running bus.
func (n *Network) Node(name string) *cascade.Bus { return n.NodeWithID(sha256.Sum256([]byte(name))) }

// NodeWithID adds a node.
func (n *Network) NodeWithID(id identity.NodeID) *cascade.Bus {
	callHook := func(hook *atomic.Pointer[func(identity.NodeID)]) func() {
		return func() {
			if f := hook.Load(); f != nil {
				go (*f)(id)
			}
		}
	}
	b := cascade.New(cascade.Config{Self: id, Lanes: lanes{}, Dial: callHook(&n.dial), Lost: callHook(&n.lost)})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- b.Run(ctx) }()
	n.t.Cleanup(func() { cancel(); <-done })
	return b
}

// OnDial sets a function that is called with a node's ID whenever its bus asks for more links.
func (n *Network) OnDial(f func(identity.NodeID)) { n.dial.Store(&f) }

// OnLost sets a function that is called with a node's ID whenever its bus has no route left to
// another subscriber of a topic.
func (n *Network) OnLost(f func(identity.NodeID)) { n.lost.Store(&f) }

// Link connects two nodes, or changes the Shape of their existing link.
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
	x.other = y
	y.other = x
	x.info.Dialled = true
	n.ends[[2]*cascade.Bus{a, b}], n.ends[[2]*cascade.Bus{b, a}] = x, y
	x.onFrame, x.detach = a.Attach(x)
	y.onFrame, y.detach = b.Attach(y)
	go x.deliverLoop()
	go y.deliverLoop()
	n.t.Cleanup(x.cut)
}

// Cut closes a link. Both nodes notice at once.
func (n *Network) Cut(a, b *cascade.Bus) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if e := n.ends[[2]*cascade.Bus{a, b}]; e != nil {
		e.cut()
		delete(n.ends, [2]*cascade.Bus{a, b})
		delete(n.ends, [2]*cascade.Bus{b, a})
	}
}

// Kill makes all links of a node Dead, as if it had lost power.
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
