package reach

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"outrider/mesh/announce"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
	"outrider/node/internal/radio"
)

const (
	foundTime = 3 * time.Minute // how long a node is looked for where it was found
	maxFound  = 64
)

// Gossip is what the newest gossip of the node has to offer.
type Gossip interface {
	Members() []gossip.Neighbour
	Around() int // how many they are
	Sees(identity.NodeID) bool
	Sighted(identity.NodeID, netip.AddrPort)
}

// Near keeps the nodes that were found lately beside those that gossip tells of:
// nodes that announce themselves on a wire, and nodes that answer at an address
// which a join link or the settings name.
//
// Gossip is sealed under the network's newest secret. A node that missed a
// revocation, or joined with a link from before one, cannot read it; it must be
// linked first, and the link brings the secret. Near outlives the gossip that a
// node has while it enrols.
type Near struct {
	now    func() time.Time
	news   chan struct{} // 1 deep
	radios *radio.Radios // set by Measure
	silent func(link string) bool
	cloned atomic.Bool

	// The keys are read under the locks of interfaces, which gossip takes while mu may be held.
	keysMu sync.Mutex
	keys   [][]byte

	mu     sync.Mutex
	gossip Gossip // nil before the first
	found  map[identity.NodeID]spot
}

// A spot is where a node was found.
type spot struct {
	addr string // where it takes links
	at   time.Time
}

// NewNear returns a Near that has found nobody.
func NewNear() *Near {
	return &Near{now: time.Now, radios: &radio.Radios{}, silent: func(string) bool { return false }, news: make(chan struct{}, 1), found: map[identity.NodeID]spot{}}
}

// Follow names the gossip that is asked and told from now on.
func (n *Near) Follow(g Gossip) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.gossip = g
}

// SetKeys replaces the gossip keys of all network secrets, newest first.
func (n *Near) SetKeys(keys [][]byte) {
	n.keysMu.Lock()
	defer n.keysMu.Unlock()
	n.keys = keys
}

func (n *Near) allKeys() [][]byte {
	n.keysMu.Lock()
	defer n.keysMu.Unlock()
	return n.keys
}

// News receives when somebody was found.
func (n *Near) News() <-chan struct{} { return n.news }

// Found notes a node that takes links at an address.
func (n *Near) Found(id identity.NodeID, at netip.AddrPort) {
	n.mu.Lock()
	if _, known := n.found[id]; !known && len(n.found) >= maxFound {
		n.forget()
	}
	n.found[id] = spot{at.String(), n.now()}
	n.mu.Unlock()
	n.tell()
}

func (n *Near) tell() {
	select {
	case n.news <- struct{}{}:
	default:
	}
}

// Listen makes changes that gossip tells of news, until they end.
func (n *Near) Listen(ctx context.Context, changes <-chan gossip.Change) error {
	for {
		select {
		case _, more := <-changes:
			if !more {
				return nil
			}
			n.tell()
		case <-ctx.Done():
			return nil
		}
	}
}

// forget drops the node that was found longest ago. n.mu is held.
func (n *Near) forget() {
	var oldest identity.NodeID
	for id, s := range n.found {
		if o, ok := n.found[oldest]; !ok || s.at.Before(o.at) {
			oldest = id
		}
	}
	delete(n.found, oldest)
}

// announced notes a node that has announced itself, for gossip too.
func (n *Near) announced(f announce.Found) {
	n.Found(f.Node, f.Mesh)
	if g := n.following(); g != nil && f.Gossip.Port() != 0 {
		g.Sighted(f.Node, f.Gossip)
	}
}

// Members returns the neighbours that gossip tells of and those found lately,
// each with the address where it was found first.
func (n *Near) Members() []gossip.Neighbour {
	n.mu.Lock()
	defer n.mu.Unlock()
	var all []gossip.Neighbour
	if n.gossip != nil {
		all = n.gossip.Members()
	}
	now := n.now()
	for id, s := range n.found {
		if now.Sub(s.at) >= foundTime {
			delete(n.found, id)
			continue
		}
		i := slices.IndexFunc(all, func(nb gossip.Neighbour) bool { return nb.ID == id })
		if i < 0 {
			all = append(all, gossip.Neighbour{ID: id, Addrs: []string{s.addr}, LastHeard: s.at})
			continue
		}
		rest := slices.DeleteFunc(slices.Clone(all[i].Addrs), func(a string) bool { return a == s.addr })
		all[i].Addrs = slices.Insert(rest, 0, s.addr)
	}
	return all
}

// around counts the members that gossip has, and member finds one. Both are asked
// for each announcement that is heard, which in a crowd are many.
func (n *Near) around() int {
	if g := n.following(); g != nil {
		return g.Around()
	}
	return 0
}

func (n *Near) member(id identity.NodeID) bool {
	g := n.following()
	return g != nil && g.Sees(id)
}

func (n *Near) following() Gossip {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.gossip
}
