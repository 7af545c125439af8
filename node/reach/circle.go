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
	// maxMore is how many links a node has besides the usual while not all of its
	// wire reach each other.
	maxMore = 24
	// patchyAfter is how long somebody is around and does not answer before that
	// is believed of the wire: one who has lost its power is mostly no longer around by
	// then. Gossip takes up to two minutes to notice.
	patchyAfter = 3 * time.Minute
	morePause   = 2 * time.Second // between two such links
	// unheardTurns is how often gossip has tried everybody before silence counts: on
	// a busy machine it takes its time.
	unheardTurns = 6
)

// A circle is who was around when a dialer looked last, and whom it keeps links
// with of them.
type circle struct {
	around map[identity.NodeID]gossip.Neighbour
	since  map[identity.NodeID]time.Time       // they are around
	wires  map[identity.NodeID][]overlay.Place // those on a wire of ours
	places map[identity.NodeID]overlay.Place   // the others
	ask    []identity.NodeID
	needed map[identity.NodeID]bool // asked for, or expected to ask
}

// close reports whether a neighbour is on a wire of ours, or as good as that: nobody
// else is.
func (c circle) close(id identity.NodeID) bool { return len(c.wires) == 0 || len(c.wires[id]) > 0 }

// look chooses whom to keep links with of those around. d.mu is held.
func (d *dialer) look(around []gossip.Neighbour) {
	c := circle{
		around: make(map[identity.NodeID]gossip.Neighbour, len(around)), since: make(map[identity.NodeID]time.Time, len(around)), needed: map[identity.NodeID]bool{},
		wires: map[identity.NodeID][]overlay.Place{}, places: map[identity.NodeID]overlay.Place{},
	}
	ours := d.wires()
	peers := make([]overlay.Peer, 0, len(around))
	for _, nb := range around {
		if !d.allowed(nb.ID) {
			continue
		}
		since, before := d.circle.since[nb.ID]
		if !before {
			since = time.Now()
			if since.Sub(d.came) >= calmMost {
				d.stirred = since
			}
			d.came = since
			d.welcome(nb.ID)
		}
		c.around[nb.ID], c.since[nb.ID] = nb, since
		p := overlay.Peer{ID: nb.ID, Doubt: d.doubts(nb.ID)}
		if p.On, p.At = locate(ours, nb.Addrs); len(p.On) > 0 {
			c.wires[nb.ID] = p.On
		} else {
			c.places[nb.ID] = p.At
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
	c.ask = append(chosen.Ask, d.more(c, peers, chosen.Ask)...)
	for _, id := range append(chosen.Expect, c.ask...) {
		c.needed[id] = true
	}
	d.circle = c
}

// welcome forgets what went wrong with a neighbour before it came back. d.mu is held.
func (d *dialer) welcome(id identity.NodeID) {
	if a := d.peers[id]; a != nil && a.fails > 0 {
		a.fails, a.pause, a.next = 0, retryFirst, time.Time{}
	}
}

// rings is how many links a node asks for. On a radio all share the air.
func rings(c cla.Class) int {
	switch c {
	case cla.Radio:
		return 2
	case cla.WiFi:
		return 3
	}
	return overlay.Rings
}

// isPatchy reports whether somebody is on a wire of ours who does not hear us, as on
// a radio behind a hill: a dial has failed for long, or gossip, which tries everybody
// in turn, has heard others tell of it only.
func (d *dialer) isPatchy(c circle, asked map[identity.NodeID]bool) bool {
	if d.class == cla.Radio && !d.near.sparse() {
		return true
	}
	now := time.Now()
	turns := unheardTurns * time.Duration(len(c.around)) * gossip.ProfileOf(d.class).ProbeInterval
	for id := range c.around {
		if !c.close(id) {
			continue
		}
		a, heard := d.peers[id], c.around[id].LastHeard
		fails := a != nil && asked[id] && d.open[id] == nil && a.fails >= believed && now.Sub(a.failing) >= patchyAfter
		unheard := now.Sub(c.since[id]) >= turns && now.Sub(heard) >= turns
		if (fails || unheard) && d.vouched(id) {
			return true
		}
	}
	return false
}

// more returns further neighbours to link while the wire is patchy. Then the rings
// do not hold it together, and whoever hears us may be the only way to others.
func (d *dialer) more(c circle, peers []overlay.Peer, asked []identity.NodeID) (out []identity.NodeID) {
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
		if c.close(p.ID) && !p.Doubt && !have[p.ID] {
			out = append(out, p.ID)
		}
	}
	// From this node on, so that not all ask the same.
	slices.SortFunc(out, identity.NodeID.Compare)
	at, _ := slices.BinarySearchFunc(out, d.self, identity.NodeID.Compare)
	out = slices.Concat(out[at:], out[:at])
	return out[:min(len(out), maxMore, 1+int(now.Sub(d.patchy)/morePause))]
}

// doubts reports whether a neighbour is not to be relied on. d.mu is held.
func (d *dialer) doubts(id identity.NodeID) bool {
	if s := d.open[id]; s != nil && time.Since(s.since) >= briefLink {
		return false
	}
	if a := d.peers[id]; a != nil && (a.fails >= believed || a.brief >= flighty) && time.Since(a.next) < forgetAfter {
		return true
	}
	return d.open[id] == nil && !d.vouched(id)
}

// locate returns the wires of ours on which a neighbour is, or where it is else.
func locate(ours []netip.Prefix, addrs []string) (on []overlay.Place, at overlay.Place) {
	for _, s := range addrs {
		a, err := netip.ParseAddrPort(s)
		if err != nil {
			continue
		}
		ip := a.Addr().Unmap().WithZone("")
		for _, wire := range ours {
			if place := placeOf(wire); wire.Contains(ip) && !slices.Contains(on, place) {
				on = append(on, place)
			}
		}
		if at == 0 {
			at = placeOf(netip.PrefixFrom(ip, elsewhere(ip)))
		}
	}
	return on, at
}

// elsewhere is how long a prefix is taken to be where we are not.
func elsewhere(ip netip.Addr) int {
	if ip.Is4() {
		return 24
	}
	return 64
}

// placeOf makes a number of a network.
func placeOf(p netip.Prefix) overlay.Place {
	b := p.Masked().Addr().As16()
	place := overlay.Place(p.Bits())
	for _, x := range b {
		place = place*0x100000001b3 ^ overlay.Place(x) // FNV
	}
	return place | 1
}

// wires lists the networks of this machine's interfaces.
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
		if bits, _ := n.Mask.Size(); ok && !ip.Unmap().IsLinkLocalUnicast() {
			out = append(out, netip.PrefixFrom(ip.Unmap(), bits).Masked())
		}
	}
	return out
}
