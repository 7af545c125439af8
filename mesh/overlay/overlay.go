// Package overlay selects the few neighbours with which a node keeps links, so that the network
// stays connected at any size. The entry point is Choose. It does no I/O, reads no clock and
// uses integers only, so the same peers give the same answer on every machine.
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

// Rings is the number of rings where links are cheap. A node has about twice as many links.
const Rings = 4

// A Place identifies a LAN or a remote site. A node must use the same number for it in all its
// calls, but different nodes may use different numbers.
type Place uint64

// A Peer is a node that may be linked.
type Peer struct {
	ID identity.NodeID
	// On lists the LANs that this node shares with the peer, on which all nodes reach each
	// other. If the list is empty, the peer is at a remote site, which the field At names.
	On []Place
	At Place
	// Doubt marks an unreliable peer: it does not answer, its links do not last, or its
	// certificate is unknown. It is still asked for a link, but so is the next peer on the
	// ring.
	Doubt bool
}

// A Choice lists the peers with which a node should have links.
type Choice struct {
	Ask    []identity.NodeID // peers that this node dials; the first few suffice at the start
	Expect []identity.NodeID // peers that will dial this node
}

// Choose returns the links of self. The order of peers does not matter.
func Choose(self identity.NodeID, peers []Peer, rings int) Choice {
	c := chooser{self: positionsOf(self), rings: min(rings, Rings), asked: map[identity.NodeID]bool{self: true}, expected: map[identity.NodeID]bool{}}
	lans := map[Place][]candidate{}
	var elsewhere []candidate
	for i := range peers {
		s := candidate{Peer: &peers[i], positions: positionsOf(peers[i].ID)}
		for _, place := range s.On {
			lans[place] = append(lans[place], s)
		}
		if len(s.On) == 0 {
			elsewhere = append(elsewhere, s)
		}
	}
	places := make([]Place, 0, len(lans))
	for place := range lans {
		places = append(places, place)
	}
	slices.Sort(places)
	for _, place := range places {
		c.chooseOnLAN(lans[place])
	}
	if len(lans) == 0 { // without a LAN, treat all remote peers as one
		c.chooseOnLAN(elsewhere)
	}
	c.chooseRemote(elsewhere)
	return c.Choice
}

// ringPositions holds a node's position on each ring.
type ringPositions [Rings]uint64

func positionsOf(id identity.NodeID) (s ringPositions) {
	h := uint64(0)
	for i := 0; i < len(id); i += 8 {
		h = mix(h ^ binary.BigEndian.Uint64(id[i:]))
	}
	for ring := range s {
		s[ring] = mix(h + uint64(ring)*0x9e3779b97f4a7c15)
	}
	return s
}

// mix is the finaliser of SplitMix64: each bit of x changes half of the result's bits.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// A candidate is a peer with its ring positions.
type candidate struct {
	*Peer
	positions ringPositions
}

type chooser struct {
	Choice
	self     ringPositions
	rings    int
	asked    map[identity.NodeID]bool // already in Ask
	expected map[identity.NodeID]bool // already in Expect
}

func (c *chooser) ask(s *candidate) {
	if s != nil && !c.asked[s.ID] {
		c.asked[s.ID] = true
		c.Ask = append(c.Ask, s.ID)
	}
}

// chooseOnLAN chooses among the peers on one LAN. On a small LAN it asks all of them.
func (c *chooser) chooseOnLAN(all []candidate) {
	chosen := map[identity.NodeID]bool{} // so that each ring picks a different peer
	var sure, doubtful []*candidate
	for i := range all {
		if all[i].Doubt {
			doubtful = append(doubtful, &all[i])
		} else {
			sure = append(sure, &all[i])
		}
	}
	for ring := range c.rings {
		if s := c.next(all, ring, func(s *candidate) bool { return !chosen[s.ID] }); s != nil {
			chosen[s.ID] = true
		}
		if s := c.predecessor(all, ring); s != nil && !c.expected[s.ID] {
			c.expected[s.ID] = true
			c.Expect = append(c.Expect, s.ID)
		}
	}
	usualLinks := 2 * c.rings
	if len(sure) <= usualLinks {
		c.askAll(sure)
	}
	if len(all) <= usualLinks {
		c.askAll(doubtful)
	}
}

func (c *chooser) askAll(some []*candidate) {
	slices.SortFunc(some, func(a, b *candidate) int { return a.ID.Compare(b.ID) })
	for _, s := range some {
		c.ask(s)
	}
}

// chooseRemote chooses among the peers outside this node's LANs, at most one reliable peer for
// each site.
func (c *chooser) chooseRemote(all []candidate) {
	covered := map[Place]bool{}
	for ring := range c.rings {
		if s := c.next(all, ring, func(s *candidate) bool { return !covered[s.At] }); s != nil {
			covered[s.At] = true
		}
	}
}

// next asks for a link with the first reliable successor on a ring that the filter accepts, and
// returns that peer. If a doubtful peer comes before it on the ring, the doubtful peer is asked
// too.
func (c *chooser) next(all []candidate, ring int, filter func(*candidate) bool) *candidate {
	var sure, doubtful *candidate
	ahead := func(s *candidate) uint64 { return s.positions[ring] - c.self[ring] }
	for i := range all {
		s := &all[i]
		if !filter(s) || s.Doubt && c.asked[s.ID] {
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
		defer c.ask(doubtful) // listed after the reliable peer
	}
	c.ask(sure)
	return sure
}

// predecessor returns the reliable peer whose successor on a ring is this node, or nil.
func (c *chooser) predecessor(all []candidate, ring int) (best *candidate) {
	behind := func(s *candidate) uint64 { return c.self[ring] - s.positions[ring] }
	for i := range all {
		if s := &all[i]; !s.Doubt && (best == nil || behind(s) < behind(best)) {
			best = s
		}
	}
	return best
}
