package mesh

import (
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/routing"
)

// noteOutcome updates Worth from the outcome of a transfer in either direction.
func (l *link) noteOutcome(code Code) {
	switch code {
	case CodeDurable:
		l.worth = routing.Useful
	case CodeDuplicate:
		l.worth = routing.Useless
	}
}

// notePick marks the link as redundant if nothing was picked from an offer of flooded bundles.
func (l *link) notePick(f pickFrame) {
	if !slices.ContainsFunc(f.Bits, func(b byte) bool { return b != 0 }) {
		l.worth = routing.Useless
	}
}

// floods reports whether an entry goes to all nodes. Only those show whether a link is
// redundant.
func (rc *reconciler) floods(e *entry) bool { return e != nil && rc.idx.scope(e) != routing.Spray }

// floodOver pushes a new entry to a neighbour, offers it, or leaves it to reconciliation.
func (rt *router) floodOver(l *link, slot uint32, neighbours int) {
	e := rt.idx.entry(slot)
	way := routing.WayOffer
	reads := l.peer.serves(rt.tags.hash(e.tag))
	full := l.remote.FreeKiB == 0
	switch {
	case l.supports(featureGather):
		if reads && l.info.Class == cla.LAN && l.worth == routing.Useless && e.served() < bundle.Immediate {
			reads = !rt.isForRoom(e)
		}
		way = routing.Spread(routing.Hop{
			Served: e.served(), Urgent: e.is(flagUrgent), Purge: e.state == purged, Reads: reads, Size: int(e.size),
			Neighbours: neighbours, Full: full, Worth: l.worth, Compared: rt.reconcilesSoon(l), Fat: l.info.Class == cla.LAN,
			Spared: l.info.Class != cla.LAN && !routing.OffersOffTree(neighbours, rt.env.config.Rand.Uint64),
		})
	case routing.Push(e.served(), e.state == purged, reads, int(e.size), neighbours, full):
		way = routing.WayPush
	}
	switch way {
	case routing.WayPush:
		rt.outbox.push(l, slot)
	case routing.WayOffer:
		rt.outbox.offerLater(l, slot)
	}
	if way != routing.WayPush {
		rt.on(l).spare = rt.env.now.Add(spareLife)
	}
}

// isForRoom reports whether more than two neighbours serve an entry's tag. It then follows the
// spanning tree, or each node would get a copy from every neighbour.
func (rt *router) isForRoom(e *entry) bool {
	hash, readers := rt.tags.hash(e.tag), 0
	for l := range rt.links.ready() {
		if l.peer.serves(hash) {
			readers++
		}
	}
	return readers > 2
}

const (
	// spareLife is how long a link counts as spare after news went round it. Were it
	// the only way, that news would have made it useful.
	spareLife = 5 * time.Minute
	// spareOneIn is of how many wide queries a spare link carries one all the same: a
	// neighbour in the tree may pass bundles on and keep queries back.
	spareOneIn = 8
)

// forwardsQuery reports whether another node's query is forwarded over a link.
func (rt *router) forwardsQuery(l *link, f queryFrame) bool {
	switch {
	case l.worth != routing.Useless:
		return true
	case f.Query&wideQuery == 0:
		return false
	case f.Query&stuckQuery != 0 || l.info.Class == cla.LAN || rt.env.now >= rt.on(l).spare:
		return true
	}
	return rt.env.config.Rand.Uint64()%spareOneIn == 0
}

// reconcilesSoon reports whether the link's back-off allows a reconciliation shortly.
func (rt *router) reconcilesSoon(l *link) bool {
	return l.sameGeneration() && l.backoffEnd() <= rt.env.now.Add(2*l.timing.settle)
}

// offerLater delays an offer briefly, so that several share one frame. Urgent entries are not
// delayed.
func (ob *outbox) offerLater(l *link, slot uint32) {
	ls := ob.on(l)
	e := ob.idx.entry(slot)
	if !l.supports(featureGather) || e.served() == bundle.Flash || e.is(flagUrgent) || len(ls.delayed) >= maxQueued {
		ob.offer(l, slot)
		return
	}
	wait := l.timing.credit
	if l.worth == routing.Useless && e.served() < bundle.Immediate && l.timing.offerDelay > 0 {
		// An offer is smaller than a bundle and would overtake the tree. One end goes
		// first, which spares the other its offer.
		if wait = l.timing.offerDelay; l.isDecoder() {
			wait += wait / 2
		}
	}
	ls.offerAt = min(ls.offerAt, ob.env.now.Add(wait))
	ls.delayed = append(ls.delayed, ob.idx.ref(slot))
}
