package gossip

import (
	"context"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"outrider/mesh/identity"
)

const (
	// maxSighted is how many sighted nodes wait to be joined. One join brings a whole group, and
	// the others still have their turns.
	maxSighted = 4
	// sightedTurns is how often within Profile.RejoinInterval one address may be joined because it
	// is sighted. A node that cannot be joined may be sighted every second.
	sightedTurns = 5
)

// A sighting is a node that LAN discovery has found, with its gossip address.
type sighting struct {
	id identity.NodeID
	at netip.AddrPort
}

// Sighted reports that LAN discovery has found a node at a gossip address. The node is joined at once.
func (g *Gossip) Sighted(id identity.NodeID, at netip.AddrPort) {
	g.mu.Lock()
	defer g.mu.Unlock()
	m := g.know(id)
	if id == g.self || m == nil || m.live || at.Addr().Zone() != "" {
		return
	}
	m.peer.ID = id
	m.peer.Gossip = first(m.peer.Gossip, at.String())
	g.turns.heard(at.String())
	select {
	case g.sighted <- sighting{id, at}:
	default:
	}
}

// joinSighted joins sighted nodes, one at a time, until ctx ends. It runs beside rejoin, which may
// be waiting for an absent node to time out.
func (g *Gossip) joinSighted(ctx context.Context, m *memberlist.Memberlist) {
	for {
		select {
		case s := <-g.sighted:
			if g.mayJoin(s) {
				g.joinOne(ctx, m, s.at.String())
			}
		case <-ctx.Done():
			return
		}
	}
}

// mayJoin reports whether a sighted node still needs a join, and the medium has room for one.
func (g *Gossip) mayJoin(s sighting) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	m, addr := g.members[s.id], s.at.String()
	if m == nil || m.live || !g.allowed(s.id) || g.holds(addr) {
		return false
	}
	justTried := g.turns.triedWithin(time.Now(), addr, g.c.Profile.RejoinInterval/sightedTurns)
	return !justTried && g.backOff() == 0
}
