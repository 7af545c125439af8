// Package cascadetest joins buses in memory. It works in real time and inside
// testing/synctest.
package cascadetest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"testing"
	"time"

	"outrider/media/cascade"
	"outrider/mesh/identity"
)

// A Shape is what a link is like, in each direction.
type Shape struct {
	Rate  int           // bit/s; 0: 100 Mb/s
	Delay time.Duration // one way
	Loss  float64       // 0 to 1, of datagrams
}

// A Network is some buses and the links between them. It ends with the test.
type Network struct{ t testing.TB }

// New makes a network without nodes.
func New(t testing.TB) *Network { return &Network{t} }

// Node adds a node whose id is made of a name.
func (n *Network) Node(name string) *cascade.Bus { return n.NodeWithID(sha256.Sum256([]byte(name))) }

// NodeWithID adds a node.
func (n *Network) NodeWithID(id identity.NodeID) *cascade.Bus {
	b := cascade.New(cascade.Config{Self: id})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- b.Run(ctx) }()
	n.t.Cleanup(func() { cancel(); <-done })
	return b
}

// Link makes two nodes neighbours.
func (n *Network) Link(a, b *cascade.Bus, s Shape) {
	cascade.Wire(a, b, cmp.Or(s.Rate, 100e6), 2*s.Delay)
}

// Cut ends a link, and both nodes know at once.
func (n *Network) Cut(a, b *cascade.Bus) { cascade.Wire(a, b, 0, 0) }
