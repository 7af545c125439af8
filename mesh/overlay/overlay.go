// Package overlay selects the few neighbours with which a node keeps links, so that the
// network stays connected at any size. It does no I/O, reads no clock and uses integers
// only; the same peers give the same answer on every machine.
//
// All nodes of one LAN are placed on a few rings, each in a different order, which follows
// from their ids. A node asks for a link with the next one on each ring, and has one from
// the one before. Nobody has to agree on anything:
//
//   - Each ring alone connects all nodes of the LAN. If a node leaves, its successor
//     takes its place.
//   - Several rings in independent orders form a random graph with two links per node and
//     ring. With four rings, a third of 1,000 nodes can vanish at once and the rest stays
//     connected, except that in one case of ten a single node is cut off until it selects
//     again. Any two nodes are four or five links apart.
//   - A node that joins or leaves changes the links of only eight others.
//   - A node on two LANs is on the rings of both, so that the only route from one to the
//     other is always in use.
//   - One id gets at most one link slot at a node, whatever its ring positions.
//
// Nodes outside the local LANs may be reachable only through a router or modem that others
// lack. A node therefore links to one node of each other site that is near on the rings, as
// if no neighbour had a route there.
package overlay

import (
	"encoding/binary"
	"slices"

	"outrider/mesh/identity"
)

// Rings is how many rings there are where links cost little. A node has about
// twice as many links.
const Rings = 4

// A Place is a network that nodes are on: a wire, or where others are. It has the
// same number at all calls of one node, not on all nodes.
type Place uint64

// A Peer is a node that may be linked.
type Peer struct {
	ID identity.NodeID
	// On are the places where both nodes are, so that all nodes there reach each
	// other. There is none for a peer that is elsewhere: then At says where.
	On []Place
	At Place
	// Doubt says not to rely on the peer: it does not answer, its links do not
	// last, or nobody knows a certificate of it. It is asked for a link all the
	// same, and the next one too.
	Doubt bool
}

// A Choice says whom a node is to be linked with.
type Choice struct {
	Ask    []identity.NodeID // this node asks for the link; the first ones suffice for a start
	Expect []identity.NodeID // they will ask for it
}

// Choose returns the links of self. The order of peers does not matter.
func Choose(self identity.NodeID, peers []Peer, rings int) Choice {
	c := chooser{self: newSpot(self), rings: min(rings, Rings), taken: map[identity.NodeID]bool{self: true}, expected: map[identity.NodeID]bool{}}
	wires := map[Place][]stander{}
	var elsewhere []stander
	for i := range peers {
		s := stander{Peer: &peers[i], spot: newSpot(peers[i].ID)}
		for _, place := range s.On {
			wires[place] = append(wires[place], s)
		}
		if len(s.On) == 0 {
			elsewhere = append(elsewhere, s)
		}
	}
	places := make([]Place, 0, len(wires))
	for place := range wires {
		places = append(places, place)
	}
	slices.Sort(places)
	for _, place := range places {
		c.wire(wires[place])
	}
	if len(wires) == 0 { // as good as a wire, and there is no other
		c.wire(elsewhere)
	}
	c.beyond(elsewhere)
	return c.Choice
}

// A spot is where a node stands on each ring.
type spot [Rings]uint64

func newSpot(id identity.NodeID) (s spot) {
	h := uint64(0)
	for i := 0; i < len(id); i += 8 {
		h = mix(h ^ binary.BigEndian.Uint64(id[i:]))
	}
	for ring := range s {
		s[ring] = mix(h + uint64(ring)*0x9e3779b97f4a7c15)
	}
	return s
}

// mix is the last step of SplitMix64: each bit of x changes half of the result.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

type stander struct {
	*Peer
	spot spot
}

type chooser struct {
	Choice
	self     spot
	rings    int
	taken    map[identity.NodeID]bool // asked for
	expected map[identity.NodeID]bool
}

func (c *chooser) ask(s *stander) {
	if s != nil && !c.taken[s.ID] {
		c.taken[s.ID] = true
		c.Ask = append(c.Ask, s.ID)
	}
}

// wire chooses among the nodes of one wire.
func (c *chooser) wire(all []stander) {
	here := map[identity.NodeID]bool{} // chosen on this wire, so that no ring spends its link on them
	var sure, doubtful []*stander
	for i := range all {
		if all[i].Doubt {
			doubtful = append(doubtful, &all[i])
		} else {
			sure = append(sure, &all[i])
		}
	}
	for ring := range c.rings {
		if s := c.next(all, ring, func(s *stander) bool { return !here[s.ID] }); s != nil {
			here[s.ID] = true
		}
		if s := c.before(all, ring); s != nil && !c.expected[s.ID] {
			c.expected[s.ID] = true
			c.Expect = append(c.Expect, s.ID)
		}
	}
	most := 2 * c.rings // as many as a node has anyway
	if len(sure) <= most {
		c.all(sure)
	}
	if len(all) <= most {
		c.all(doubtful)
	}
}

func (c *chooser) all(some []*stander) {
	slices.SortFunc(some, func(a, b *stander) int { return a.ID.Compare(b.ID) })
	for _, s := range some {
		c.ask(s)
	}
}

// beyond chooses among the nodes that are on no wire of ours: one of each place.
func (c *chooser) beyond(all []stander) {
	covered := map[Place]bool{}
	for ring := range c.rings {
		if s := c.next(all, ring, func(s *stander) bool { return !covered[s.At] }); s != nil {
			covered[s.At] = true
		}
	}
}

// next asks for the next one on a ring that fits, and returns it. If one in doubt
// stands before it, that one is asked, too.
func (c *chooser) next(all []stander, ring int, fits func(*stander) bool) *stander {
	var sure, doubtful *stander
	ahead := func(s *stander) uint64 { return s.spot[ring] - c.self[ring] }
	for i := range all {
		s := &all[i]
		if !fits(s) || s.Doubt && c.taken[s.ID] {
			continue
		}
		best := &sure
		if s.Doubt {
			best = &doubtful
		}
		if *best == nil || ahead(s) < ahead(*best) {
			*best = s
		}
	}
	if doubtful != nil && (sure == nil || ahead(doubtful) < ahead(sure)) {
		defer c.ask(doubtful) // behind the one to rely on
	}
	c.ask(sure)
	return sure
}

// before returns the one that has self as its next on a ring, nil if there is none.
func (c *chooser) before(all []stander, ring int) (best *stander) {
	behind := func(s *stander) uint64 { return c.self[ring] - s.spot[ring] }
	for i := range all {
		if s := &all[i]; !s.Doubt && (best == nil || behind(s) < behind(best)) {
			best = s
		}
	}
	return best
}
