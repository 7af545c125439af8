package gossip

import (
	"net/netip"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// This file chooses the address at which a member is reached.
//
// memberlist knows only a member's advertised address. On a machine with several networks, that
// address may be unreachable, or one that every machine uses for its containers. So
// memberlist's address serves only as a name. Packets go to the address from which the member
// was last heard and, if no reply comes, in turn to the other addresses that the member has
// signed.

// triesBeforeFallback is the number of unanswered packets to a member's last working address
// before its other addresses are tried too.
const triesBeforeFallback = 2

// route returns the address to use for a member, given the name and the advertised address by
// which memberlist knows it.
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
	addrs := slices.DeleteFunc(m.ways(), func(w netip.AddrPort) bool {
		return w == g.at || !permits(g.c.Permit).to(w.Addr()) // this node's own address cannot be the member's
	})
	if len(addrs) == 0 {
		return at
	}
	unanswered := m.mute
	m.mute++
	if unanswered < triesBeforeFallback || unanswered%2 == 0 {
		return addrs[0]
	}
	return addrs[unanswered/2%len(addrs)]
}

// ways returns the member's gossip addresses, best first. There is at least one if the
// member has advertised an address.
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

// meshAddrs returns the addresses at which the member accepts links, best first.
func (m *member) meshAddrs() []string {
	var addrs []string
	for _, w := range m.ways() {
		if a := netip.AddrPortFrom(w.Addr(), m.meta.MeshPort).String(); !slices.Contains(addrs, a) {
			addrs = append(addrs, a)
		}
	}
	return addrs[:min(len(addrs), 1+maxMoreAddrs)]
}

// heard records that a packet came from an address.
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

// hearAt records the address from which a member was heard. A member that alternates between
// two addresses keeps the first. The caller holds g.mu.
func (g *Gossip) hearAt(id identity.NodeID, m *member, at netip.AddrPort) {
	switch now := time.Now(); {
	case at == m.via:
		m.since = now
	case !m.via.IsValid() || now.Sub(m.since) > 2*g.c.Profile.ProbeInterval:
		m.via, m.since = at, now
		g.changed(id)
	}
}

// met records that a member answers at an address, before its metadata is known. For a live
// member only its signed addresses are accepted, because any holder of the gossip key can send
// a greeting in that member's name.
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
	m = g.know(id)
	if m != nil {
		m.via = at
		m.since = time.Now()
		m.mute = 0
	}
}

// know returns a node's record, creating it if there is room, and otherwise nil. The caller
// holds g.mu.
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

// directed passes to Config.Directed the link address of a member that has a newer network secret.
func (g *Gossip) directed(id identity.NodeID, at netip.AddrPort) {
	if g.c.Directed != nil && id != g.self {
		g.c.Directed(id, at)
	}
}
