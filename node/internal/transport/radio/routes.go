package radio

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// A method is how a datagram is addressed. Values combine to a set.
type method uint8

const (
	byMulticast method = 1 << iota
	bySubnet
	byUnicast

	byBroadcast = byMulticast | bySubnet
)

// broadcastMethods gives the order of the arrays in a route.
var broadcastMethods = [...]method{byMulticast, bySubnet}

const (
	maxRoutes = 256
	// A method is avoided after suspectMisses rounds in which a node answered only other methods,
	// and counts as blocked after blockedMisses.
	suspectMisses = 2
	blockedMisses = 4
	missingFor    = 10 * time.Minute // after the end of a contact, urgent messages are still sent there
)

// A route is what a station knows about reaching one node of the broadcast link.
type route struct {
	node    ShortID
	id      identity.NodeID // zero until one of its frames is heard
	addr    netip.Addr
	heard   time.Time // its last frame or answer
	contact bool      // on the broadcast link
	lost    time.Time // when the contact ended; zero during one and before the first

	misses   [len(broadcastMethods)]int       // of our pings, in a row
	pinged   [len(broadcastMethods)]time.Time // when its last ping arrived
	unheard  method                           // it has reported that these do not reach us
	reported time.Time

	check check
}

// routes are indexed by node.
type routes map[ShortID]*route

// of returns the route to a node, a new one if need be.
func (rs routes) of(node ShortID) *route {
	if rs[node] != nil {
		return rs[node]
	}
	if len(rs) >= maxRoutes {
		if apart := rs.sorted(func(r *route) bool { return !r.contact }); len(apart) > 0 { // the link bounds its contacts
			delete(rs, apart[len(apart)-1].node)
		}
	}
	rs[node] = &route{node: node}
	return rs[node]
}

// to returns the known routes to some nodes.
func (rs routes) to(nodes []identity.NodeID) []*route {
	return rs.sorted(func(r *route) bool { return slices.Contains(nodes, r.id) })
}

// sorted lists the routes that fit, the one heard last first.
func (rs routes) sorted(fits func(*route) bool) (list []*route) {
	for _, r := range rs {
		if fits(r) {
			list = append(list, r)
		}
	}
	slices.SortFunc(list, func(a, b *route) int { return cmp.Or(b.heard.Compare(a.heard), cmp.Compare(a.node, b.node)) })
	return list
}

// missed returns the broadcast methods that have failed at least so often in a row.
func (r *route) missed(times int) (failed method) {
	for i, m := range broadcastMethods {
		if r.misses[i] >= times {
			failed |= m
		}
	}
	return failed
}

func (r *route) blocked() method { return r.missed(blockedMisses) }

// undecided reports whether a method has failed, but not often enough to count as blocked.
func (r *route) undecided() bool { return r.missed(1) != r.blocked() }

// unicastOnly reports whether no broadcast passes, in one direction at least.
func (r *route) unicastOnly() bool { return r.blocked() == byBroadcast || r.unheard == byBroadcast }

// missing reports whether the node may be in reach although the broadcast link has no contact with it.
func (r *route) missing(now time.Time) bool {
	return !r.contact && (r.unicastOnly() || !r.lost.IsZero() && now.Sub(r.lost) < missingFor)
}

// vanished reports whether the contact has ended and the node has answered no ping of the last check,
// not even by unicast.
func (r *route) vanished() bool { return !r.contact && !r.unicastOnly() && r.check.failures > 0 }

// evidenceLife is how long a result holds without news of its node. It outlasts two rechecks.
func (s *station) evidenceLife() time.Duration { return max(5*time.Minute, 3*s.longestRecheck()) }

// tendRoutes forgets old results, and derives the neighbours and the methods in use from the rest.
func (s *station) tendRoutes(now time.Time) {
	life := s.evidenceLife()
	for _, r := range s.routes {
		if !r.contact && now.Sub(r.heard) > life {
			clear(r.misses[:])
		}
		if now.Sub(r.reported) > life {
			r.unheard = 0
		}
		s.updateNeighbour(r)
	}
	use := s.chooseMethods(now)
	if use != s.methods && len(s.routes) > 0 {
		s.cfg.Log.Info("broadcast method changed", "interface", s.Name, "multicast", use&byMulticast != 0, "subnet", use&bySubnet != 0)
	}
	s.methods = use
}

// updateNeighbour leaves out a contact that only unicast reaches, so that it gets a link.
func (s *station) updateNeighbour(r *route) {
	if r.contact && !r.unicastOnly() {
		s.neighbours[r.node] = true
	} else {
		delete(s.neighbours, r.node)
	}
}

// chooseMethods returns the fewest broadcast methods that reach all neighbours.
func (s *station) chooseMethods(now time.Time) (use method) {
	if _, ok := subnetBroadcast(s.Addr); !ok {
		return byMulticast
	}
	for _, r := range s.routes {
		if failed := r.missed(suspectMisses); failed != 0 {
			use |= byBroadcast &^ failed
		}
	}
	for _, p := range s.peers {
		if s.needsSubnet(p, now) {
			use |= bySubnet
		}
	}
	switch {
	case use != 0:
		return use
	case s.beacons.multicast:
		return byMulticast
	}
	return bySubnet
}

// needsSubnet reports whether a peer's statement that it hears no multicast still counts.
func (s *station) needsSubnet(p *peer, now time.Time) bool {
	if p.Flags&flagSubnetOnly == 0 || p != s.peers.latest(func(o *peer) bool { return o.Node == p.Node }) {
		return false
	}
	r := s.routes[p.Node]
	if r != nil && r.missed(suspectMisses)&bySubnet != 0 {
		return false
	}
	return r != nil && r.contact || now.Sub(p.heard) < s.evidenceLife()
}

// addresses returns the destinations of some broadcast methods, multicast first.
func (s *station) addresses(methods method) (to []netip.AddrPort) {
	if methods&byMulticast != 0 {
		to = append(to, group)
	}
	if all, ok := subnetBroadcast(s.Addr); ok && methods&bySubnet != 0 && !s.routed() {
		to = append(to, netip.AddrPortFrom(all, Port))
	}
	return to
}

// A Block is a broadcast method that does not pass between this node and another, while a
// different method or unicast does.
type Block struct {
	Addr              netip.Addr
	Multicast, Subnet bool
	// Outbound is from this node to the other. If neither is set, the direction is not known.
	Outbound, Inbound bool
}

// blocks lists what the checks have found. A unicast node that has been on the broadcast link
// is listed too, whoever has checked it.
func (s *station) blocks(unicast []netip.Addr) (out []Block) {
	for _, r := range s.routes {
		add := func(m method, outbound, inbound bool) {
			if m != 0 {
				out = append(out, Block{r.addr, m&byMulticast != 0, m&bySubnet != 0, outbound, inbound})
			}
		}
		switch {
		case r.blocked() != r.unheard:
			add(r.blocked(), true, false)
			add(r.unheard, false, true)
		case r.unheard != 0:
			add(r.unheard, true, true)
		case !r.contact && !r.lost.IsZero() && slices.Contains(unicast, r.addr):
			add(byBroadcast, false, false)
		}
	}
	slices.SortStableFunc(out, func(a, b Block) int { return a.Addr.Compare(b.Addr) })
	return out
}
