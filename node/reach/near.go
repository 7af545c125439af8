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
	"outrider/node/internal/transport/radio"
)

const (
	foundTime = 3 * time.Minute // how long a directly discovered address is used
	maxFound  = 64
)

// Gossip is the part of the membership protocol that Near uses.
type Gossip interface {
	Members() []gossip.Neighbour
	Around() int                             // number of members
	Sees(identity.NodeID) bool               // reports whether the node is a member
	Sighted(identity.NodeID, netip.AddrPort) // reports a node's gossip address
}

// Near is the set of current neighbours. It merges gossip's members with nodes that were
// recently discovered directly: by a LAN announcement, or at an address from a join link or the
// settings.
//
// Direct discovery is needed because gossip is encrypted with the newest network secret. A node
// that missed a revocation, or joined with a link made before one, lacks that secret and only
// gets it over a link. One Near serves both the temporary gossip that runs during enrolment and
// the one that replaces it.
type Near struct {
	now     func() time.Time
	news    chan struct{}          // holds at most one signal; see News
	radios  *radio.Radios          // set by Measure
	silent  func(link string) bool // reports whether an interface is under radio silence
	changes nearChanges
	clock   func() time.Time // see AnnounceWith; may be nil
	medium  *announce.Medium
	rates   string      // the file that keeps the rates of thin interfaces; may be empty
	cloned  atomic.Bool // another machine has announced this node's ID

	dialer      atomic.Pointer[dialer] // nil while the node is still joining
	searchPause atomic.Int64           // a time.Duration; see announce.Config.Search

	// The gossip keys have their own lock to avoid a deadlock. They are read while a network
	// interface's lock is held, and gossip takes those locks while mu may be held.
	keysMu sync.Mutex
	keys   [][]byte

	mu     sync.Mutex
	gossip Gossip // nil until Follow
	found  map[identity.NodeID]sighting
}

// A sighting is where and when a node was discovered.
type sighting struct {
	addr string // its mesh listener
	at   time.Time
}

// NewNear returns an empty Near.
func NewNear() *Near {
	return &Near{now: time.Now, radios: &radio.Radios{}, silent: func(string) bool { return false }, changes: nearChanges{c: make(chan struct{}, 1)},
		news: make(chan struct{}, 1), found: map[identity.NodeID]sighting{}}
}

// Follow sets the gossip instance that n reads members from and reports sightings to.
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

// News returns a channel that receives a value when the neighbours may have changed.
func (n *Near) News() <-chan struct{} { return n.news }

// Found records that node id accepts links at the given address.
func (n *Near) Found(id identity.NodeID, at netip.AddrPort) {
	n.mu.Lock()
	if _, known := n.found[id]; !known && len(n.found) >= maxFound {
		n.evictOldest()
	}
	n.found[id] = sighting{at.String(), n.now()}
	n.mu.Unlock()
	n.notify()
}

func (n *Near) notify() {
	select {
	case n.news <- struct{}{}:
	default:
	}
}

// Listen signals News for each change in gossip's membership, until changes is closed or ctx ends.
func (n *Near) Listen(ctx context.Context, changes <-chan gossip.Change) error {
	for {
		select {
		case _, more := <-changes:
			if !more {
				return nil
			}
			n.notify()
		case <-ctx.Done():
			return nil
		}
	}
}

// evictOldest drops the oldest sighting. The caller holds n.mu.
func (n *Near) evictOldest() {
	var oldest identity.NodeID
	for id, s := range n.found {
		if o, ok := n.found[oldest]; !ok || s.at.Before(o.at) {
			oldest = id
		}
	}
	delete(n.found, oldest)
}

// announced records a node's LAN announcement, and passes it on to the probes, the dialer and gossip.
func (n *Near) announced(f announce.Found) {
	n.Found(f.Node, f.Mesh)
	if ip := f.Mesh.Addr(); ip.Is4() { // an IPv6 announcement comes from a link-local address, which is not probed
		n.radios.Met(ip)
	}
	if d := n.dialer.Load(); d != nil {
		d.greet(f.Node)
	}
	if g := n.currentGossip(); g != nil && f.Gossip.Port() != 0 {
		g.Sighted(f.Node, f.Gossip)
	}
}

// Members returns gossip's members and the recently discovered nodes. The address at which a
// node was discovered comes first in its Addrs.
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

// memberCount returns the number of gossip members. This method and the method member are
// called for every announcement heard, so they avoid building the member list.
func (n *Near) memberCount() int {
	if g := n.currentGossip(); g != nil {
		return g.Around()
	}
	return 0
}

func (n *Near) member(id identity.NodeID) bool {
	g := n.currentGossip()
	return g != nil && g.Sees(id)
}

// inContact reports whether a node is a gossip member that has not failed to answer a dial. Gossip
// alone would take minutes to notice that a member has left.
func (n *Near) inContact(id identity.NodeID) bool {
	d := n.dialer.Load()
	return n.member(id) && (d == nil || !d.hasLost(id))
}

// lost lists the nodes that announcements call.
func (n *Near) lost() []identity.NodeID {
	if d := n.dialer.Load(); d != nil {
		return d.lostLately()
	}
	return nil
}

func (n *Near) currentGossip() Gossip {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.gossip
}
