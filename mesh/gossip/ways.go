package gossip

import (
	"net/netip"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// Where members are reached.
//
// memberlist knows one address of a member, the one it advertises. On a machine
// with several networks that may be one which nobody else sees, or which every
// machine has for its containers. So memberlist's address is taken for a name:
// what it sends goes where the member was last heard, and, when nothing comes
// back, by turns to the other addresses that the member has signed.

// trusted is how many packets go to where a member was last heard before others
// are tried, too.
const trusted = 2

// route returns the address to use for a member that memberlist believes at.
func (g *Gossip) route(name string, at netip.AddrPort) netip.AddrPort {
	id, err := identity.ParseNodeID(name)
	if err != nil {
		return at
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	m := g.members[id]
	if m == nil {
		return at
	}
	ways := slices.DeleteFunc(m.ways(), func(w netip.AddrPort) bool {
		return w == g.at || !permits(g.c.Permit).to(w.Addr()) // ours cannot be theirs
	})
	if len(ways) == 0 {
		return at
	}
	turn := m.mute
	m.mute++
	if turn < trusted || turn%2 == 0 {
		return ways[0]
	}
	return ways[turn/2%len(ways)]
}

// ways returns the member's gossip addresses, best first. There is one at least
// if it has said where it is.
func (m *member) ways() (all []netip.AddrPort) {
	if m.via.IsValid() {
		all = append(all, m.via)
	}
	if m.at.IsValid() {
		for _, ip := range m.meta.ips(m.at) {
			if w := netip.AddrPortFrom(ip, m.at.Port()); !slices.Contains(all, w) {
				all = append(all, w)
			}
		}
	}
	return all
}

// meshAddrs returns where the member listens for links, best first.
func (m *member) meshAddrs() []string {
	var addrs []string
	for _, w := range m.ways() {
		if a := netip.AddrPortFrom(w.Addr(), m.meta.MeshPort).String(); !slices.Contains(addrs, a) {
			addrs = append(addrs, a)
		}
	}
	return addrs[:min(len(addrs), 1+maxMoreAddrs)]
}

// heard notes that something came from an address.
func (g *Gossip) heard(at netip.AddrPort) {
	g.mu.Lock()
	defer g.mu.Unlock()
	id := g.owners[at]
	m := g.members[id]
	if m == nil {
		return
	}
	m.heard, m.mute = time.Now(), 0
	g.hearAt(id, m, at)
	if !m.live {
		g.turns.heard(at.String())
	}
}

// hearAt notes where a member is heard. One that is heard at two addresses by
// turns stays at the first. g.mu is held.
func (g *Gossip) hearAt(id identity.NodeID, m *member, at netip.AddrPort) {
	switch now := time.Now(); {
	case at == m.via:
		m.since = now
	case !m.via.IsValid() || now.Sub(m.since) > 2*g.c.Profile.ProbeInterval:
		m.via, m.since = at, now
		g.changed(id)
	}
}

// met notes that a member answers at an address, before it has said more. A live
// one is believed only where it has signed to be: whoever has the group key can
// greet in its name.
func (g *Gossip) met(id identity.NodeID, at netip.AddrPort) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if id == g.self {
		return
	}
	m := g.members[id]
	if m != nil && m.live {
		if slices.Contains(m.ways(), at) {
			g.hearAt(id, m, at)
		}
		return
	}
	if len(g.owners) < 4*maxPeers {
		g.own(id, at)
	}
	if m = g.know(id); m != nil {
		m.via, m.since, m.mute = at, time.Now(), 0
	}
}

// Sighted tells of a node that is at a gossip address now, as an announcement
// says: it is joined soon.
func (g *Gossip) Sighted(id identity.NodeID, at netip.AddrPort) {
	g.mu.Lock()
	m := g.know(id)
	if id == g.self || m == nil || m.live || at.Addr().Zone() != "" {
		g.mu.Unlock()
		return
	}
	m.peer.ID = id
	m.peer.Gossip = first(m.peer.Gossip, at.String())
	g.turns.heard(at.String())
	g.mu.Unlock()
	g.poke()
}

// know returns the record of a node, a new one if there is room, else nil. g.mu
// is held.
func (g *Gossip) know(id identity.NodeID) *member {
	m := g.members[id]
	if m == nil {
		if len(g.members) >= maxPeers && !g.forgetOne() {
			return nil
		}
		m = &member{}
		g.members[id] = m
	}
	return m
}

// directed passes on where a member with a newer secret takes links.
func (g *Gossip) directed(id identity.NodeID, at netip.AddrPort) {
	if g.c.Directed != nil && id != g.self {
		g.c.Directed(id, at)
	}
}
