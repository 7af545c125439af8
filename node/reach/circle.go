package reach

import (
	"net"
	"net/netip"
	"slices"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
	"outrider/mesh/overlay"
)

const (
	// maxExtraLinks is how many links a node may add to its usual ones while its subnet is
	// patchy, that is, while some nodes on it cannot reach each other.
	maxExtraLinks = 24
	// patchyAfter is how long dials to a gossip member must fail before the subnet counts as
	// patchy. Gossip takes up to two minutes to drop a node that has lost power, so such a node
	// is usually gone by then.
	patchyAfter       = 3 * time.Minute
	extraLinkInterval = 2 * time.Second // between two extra links
	// unheardRounds is how many rounds of gossip probes may pass without hearing a member
	// directly. It is generous because gossip is slow on a busy machine.
	unheardRounds = 6
)

// A circle is a snapshot of the dialer's neighbours, with the subset that the dialer keeps
// links to. The method look rebuilds it. Package overlay chooses the subset so that the mesh
// stays connected.
type circle struct {
	around       map[identity.NodeID]gossip.Neighbour // all neighbours that are not blocked
	since        map[identity.NodeID]time.Time        // when each neighbour appeared
	localSubnets map[identity.NodeID][]overlay.Place  // for neighbours on this machine's subnets: which ones
	remoteSubnet map[identity.NodeID]overlay.Place    // for the others: their presumed subnet
	ask          []identity.NodeID                    // the neighbours that this node dials
	needed       map[identity.NodeID]bool             // those that this node dials, and those expected to dial it
}

// isLocal reports whether a neighbour is on one of this machine's subnets. If no neighbour is,
// all count as local.
func (c circle) isLocal(id identity.NodeID) bool {
	return len(c.localSubnets) == 0 || len(c.localSubnets[id]) > 0
}

// look rebuilds d.circle: it chooses which of the current neighbours to keep links to. The
// caller holds d.mu.
func (d *dialer) look(around []gossip.Neighbour) {
	c := circle{
		around: make(map[identity.NodeID]gossip.Neighbour, len(around)), since: make(map[identity.NodeID]time.Time, len(around)), needed: map[identity.NodeID]bool{},
		localSubnets: map[identity.NodeID][]overlay.Place{}, remoteSubnet: map[identity.NodeID]overlay.Place{},
	}
	ours := d.wires()
	peers := make([]overlay.Peer, 0, len(around))
	for _, nb := range around {
		if !d.allowed(nb.ID) {
			continue
		}
		since, known := d.circle.since[nb.ID]
		if !known {
			since = time.Now()
			if since.Sub(d.came) >= calmMost {
				d.stirred = since
			}
			d.came = since
			d.resetBackoff(nb.ID)
		}
		d.heardByGossip(nb)
		c.around[nb.ID], c.since[nb.ID] = nb, since
		p := overlay.Peer{ID: nb.ID, Doubt: d.isUnreliable(nb.ID)}
		p.On, p.At = locate(ours, nb.Addrs)
		if len(p.On) > 0 {
			c.localSubnets[nb.ID] = p.On
		} else {
			c.remoteSubnet[nb.ID] = p.At
		}
		peers = append(peers, p)
	}
	for id := range d.open {
		_, was := d.circle.around[id]
		if _, is := c.around[id]; was && !is {
			d.probe(id)
		}
	}
	class := d.class
	if d.near.sparse() {
		class = cla.Radio
	}
	chosen := overlay.Choose(d.self, peers, rings(class))
	c.ask = append(chosen.Ask, d.extraLinks(c, peers, chosen.Ask)...)
	for _, id := range append(chosen.Expect, c.ask...) {
		c.needed[id] = true
	}
	d.circle = c
}

// resetBackoff forgets the failed dials of a neighbour that has reappeared. The caller holds d.mu.
func (d *dialer) resetBackoff(id identity.NodeID) {
	if a := d.peers[id]; a != nil && a.fails > 0 {
		a.fails = 0
		a.pause = retryFirst
		a.next = time.Time{}
	}
}

// rings returns the number of overlay rings, which determines how many links a node dials.
// Wireless classes get fewer, because all links share the airtime.
func rings(c cla.Class) int {
	switch c {
	case cla.Radio:
		return 2
	case cla.WiFi:
		return 3
	}
	return overlay.Rings
}

// isPatchy reports whether a local neighbour is out of direct reach, like a radio behind a
// hill. There are two signs of that: dials to the neighbour have failed for a long time, or
// gossip, which probes every member in turn, hears of the neighbour only through other nodes.
func (d *dialer) isPatchy(c circle, asked map[identity.NodeID]bool) bool {
	if d.class == cla.Radio && !d.near.sparse() {
		return true
	}
	now := time.Now()
	unheardLimit := unheardRounds * time.Duration(len(c.around)) * gossip.ProfileOf(d.class).ProbeInterval
	for id := range c.around {
		if !c.isLocal(id) {
			continue
		}
		a, heard := d.peers[id], c.around[id].LastHeard
		fails := a != nil && asked[id] && d.open[id] == nil && a.fails >= believed && now.Sub(a.failing) >= patchyAfter
		unheard := now.Sub(c.since[id]) >= unheardLimit && now.Sub(heard) >= unheardLimit
		if (fails || unheard) && d.vouched(id) {
			return true
		}
	}
	return false
}

// extraLinks returns additional neighbours to dial while the subnet is patchy. The overlay's
// rings may then be broken, and any reachable neighbour may be the only route to others.
func (d *dialer) extraLinks(c circle, peers []overlay.Peer, asked []identity.NodeID) (out []identity.NodeID) {
	have := make(map[identity.NodeID]bool, len(asked))
	for _, id := range asked {
		have[id] = true
	}
	if !d.isPatchy(c, have) {
		d.patchy = time.Time{}
		return nil
	}
	now := time.Now()
	if d.patchy.IsZero() {
		d.patchy = now
	}
	for _, p := range peers {
		if c.isLocal(p.ID) && !p.Doubt && !have[p.ID] {
			out = append(out, p.ID)
		}
	}
	// Start after this node's ID, so that different nodes pick different neighbours.
	slices.SortFunc(out, identity.NodeID.Compare)
	at, _ := slices.BinarySearchFunc(out, d.self, identity.NodeID.Compare)
	out = slices.Concat(out[at:], out[:at])
	return out[:min(len(out), maxExtraLinks, 1+int(now.Sub(d.patchy)/extraLinkInterval))]
}

// isUnreliable reports whether the overlay should not depend on a neighbour: its dials keep
// failing, its links keep breaking, or it is unlinked and has no known certificate. The caller
// holds d.mu.
func (d *dialer) isUnreliable(id identity.NodeID) bool {
	if s := d.open[id]; s != nil && time.Since(s.since) >= briefLink {
		return false
	}
	if a := d.peers[id]; a != nil && (a.fails >= believed || a.brief >= maxBriefLinks) && time.Since(a.next) < forgetAfter {
		return true
	}
	return d.open[id] == nil && !d.vouched(id)
}

// locate returns the subnets in ownSubnets that contain one of a neighbour's addresses, and the
// presumed subnet of the neighbour's first address.
func locate(ownSubnets []netip.Prefix, addrs []string) (shared []overlay.Place, presumed overlay.Place) {
	for _, s := range locatingAddrs(addrs) {
		a, err := netip.ParseAddrPort(s)
		if err != nil {
			continue
		}
		ip := a.Addr().Unmap().WithZone("")
		for _, subnet := range ownSubnets {
			if place := placeOf(subnet); subnet.Contains(ip) && !slices.Contains(shared, place) {
				shared = append(shared, place)
			}
		}
		if presumed == 0 {
			presumed = placeOf(netip.PrefixFrom(ip, assumedPrefixLen(ip)))
		}
	}
	return shared, presumed
}

// locatingAddrs returns those of a neighbour's addresses that show where it is. All cables have the
// same link-local subnet, so such an address counts only if it is the first, at which the node is heard.
func locatingAddrs(addrs []string) (out []string) {
	for i, s := range addrs {
		if a, _ := netip.ParseAddrPort(s); i == 0 || !a.Addr().IsLinkLocalUnicast() {
			out = append(out, s)
		}
	}
	return out
}

// assumedPrefixLen returns the prefix length assumed for a remote subnet.
func assumedPrefixLen(ip netip.Addr) int {
	if ip.Is4() {
		return 24
	}
	return 64
}

// placeOf hashes a subnet to a non-zero overlay.Place.
func placeOf(p netip.Prefix) overlay.Place {
	b := p.Masked().Addr().As16()
	place := overlay.Place(p.Bits())
	for _, x := range b {
		place = place*0x100000001b3 ^ overlay.Place(x) // FNV
	}
	return place | 1
}

// wires returns the subnets of this machine's interfaces, except the link-local one of IPv6, which all have.
func wires() (out []netip.Prefix) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return nil
	}
	for _, a := range addrs {
		n, ok := a.(*net.IPNet)
		if !ok {
			continue
		}
		ip, ok := netip.AddrFromSlice(n.IP)
		if bits, _ := n.Mask.Size(); ok && (ip.Unmap().Is4() || !ip.IsLinkLocalUnicast()) {
			out = append(out, netip.PrefixFrom(ip.Unmap(), bits).Masked())
		}
	}
	return out
}
