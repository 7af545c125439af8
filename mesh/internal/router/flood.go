package router

import (
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/routing"
)

const (
	// spareLife is how long a link counts as redundant after a new bundle bypassed it. If it
	// were the only path, that bundle would have made it useful.
	spareLife = 5 * time.Minute
	// A redundant link still carries one wide query in spareOneIn, because a
	// neighbour in the tree may forward bundles but drop queries.
	spareOneIn = 8
)

// floodOver pushes a new entry to a neighbour, offers it, or leaves it to reconciliation.
func (rt *Router) floodOver(l *link.Link, slot uint32, neighbours int) {
	e := rt.idx.Entry(slot)
	way := routing.WayOffer
	reads := l.Peer.Serves(rt.tags.Hash(e.Tag))
	full := l.Remote.FreeKiB == 0
	switch {
	case l.Supports(frame.FeatureGather):
		if reads && l.Fast() && l.Worth == routing.Useless && e.Served() < bundle.Immediate {
			reads = !rt.isForRoom(e)
		}
		way = routing.Spread(routing.Hop{
			Served: e.Served(), Urgent: e.Is(index.FlagUrgent), Purge: e.State == index.Purged, Reads: reads, Size: int(e.Size),
			Neighbours: neighbours, Full: full, Worth: l.Worth, Compared: rt.reconcilesSoon(l), Fat: l.Fast(),
			Spared: !l.Fast() && !routing.OffersOffTree(neighbours, rt.env.Config.Rand.Uint64),
		})
	case routing.Push(e.Served(), e.State == index.Purged, reads, int(e.Size), neighbours, full):
		way = routing.WayPush
	}
	switch way {
	case routing.WayPush:
		rt.outbox.Push(l, slot)
	case routing.WayOffer:
		rt.outbox.OfferLater(l, slot)
	}
	if way != routing.WayPush {
		rt.on(l).spare = rt.env.Now.Add(spareLife)
	}
}

// isForRoom reports whether more than two neighbours serve an entry's tag. It then follows the
// spanning tree, or each node would get a copy from every neighbour.
func (rt *Router) isForRoom(e *index.Entry) bool {
	hash, readers := rt.tags.Hash(e.Tag), 0
	for l := range rt.links.Ready() {
		if l.Peer.Serves(hash) {
			readers++
		}
	}
	return readers > 2
}

// forwardsQuery reports whether another node's query is forwarded over a link.
func (rt *Router) forwardsQuery(l *link.Link, f frame.Query) bool {
	switch {
	case l.Worth != routing.Useless:
		return true
	case f.Query&wideQuery == 0:
		return false
	case f.Query&stuckQuery != 0 || l.Fast() || rt.env.Now >= rt.on(l).spare:
		return true
	}
	return rt.env.Config.Rand.Uint64()%spareOneIn == 0
}

// reconcilesSoon reports whether the link's back-off allows a reconciliation shortly.
func (rt *Router) reconcilesSoon(l *link.Link) bool {
	return l.SameGeneration() && l.BackoffEnd() <= rt.env.Now.Add(2*l.Timing.Settle)
}
