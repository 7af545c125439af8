package mesh

import (
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/routing"
)

// prove notes what pushing over a link is good for: the answer to a transfer,
// given or got, says whether it was news.
func (l *link) prove(code Code) {
	switch code {
	case CodeDurable:
		l.worth = routing.Useful
	case CodeDuplicate:
		l.worth = routing.Useless
	}
}

// proveOffer notes that an offer of what floods was answered: of no use if nothing
// was picked.
func (l *link) proveOffer(f pickFrame) {
	if !slices.ContainsFunc(f.Bits, func(b byte) bool { return b != 0 }) {
		l.worth = routing.Useless
	}
}

// floods reports whether an entry goes to everybody. That a neighbour has one that
// does not says nothing of the tree.
func (rc *reconciler) floods(e *entry) bool { return e != nil && rc.idx.scope(e) != routing.Spray }

// spreadOver lets a bundle or tombstone that has just arrived go to a
// neighbour that does not have it.
func (rt *router) spreadOver(l *link, slot uint32, neighbours int) {
	e := rt.idx.entry(slot)
	way := routing.WayOffer
	reads := l.peer.serves(rt.tags.hash(e.tag))
	full := l.remote.FreeKiB == 0
	switch {
	case l.supports(featureGather):
		if reads && l.info.Class == cla.LAN && l.worth == routing.Useless && e.served() < bundle.Immediate {
			reads = !rt.manyRead(e)
		}
		way = routing.Spread(routing.Hop{
			Served: e.served(), Urgent: e.is(flagUrgent), Purge: e.state == purged, Reads: reads, Size: int(e.size),
			Neighbours: neighbours, Full: full, Worth: l.worth, Compared: rt.comparesSoon(l), Fat: l.info.Class == cla.LAN,
			Spared: l.info.Class != cla.LAN && !routing.OffersOffTree(neighbours, rt.env.cfg.Rand.Uint64),
		})
	case routing.Push(e.served(), e.state == purged, reads, int(e.size), neighbours, full):
		way = routing.WayPush
	}
	switch way {
	case routing.WayPush:
		rt.outbox.queueFor(l, slot)
	case routing.WayOffer:
		rt.outbox.offerLater(l, slot)
	}
	if way != routing.WayPush {
		rt.on(l).spare = rt.env.now.Add(spareLife)
	}
}

// manyRead reports whether an entry is of a room: more neighbours read it than two people
// account for. It goes by the tree then, or each node would get a copy from every neighbour.
func (rt *router) manyRead(e *entry) bool {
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

// carriesQuery reports whether a query of another node's is passed on over a link.
func (rt *router) carriesQuery(l *link, f queryFrame) bool {
	switch {
	case l.worth != routing.Useless:
		return true
	case f.Query&wideQuery == 0:
		return false
	case f.Query&stuckQuery != 0 || l.info.Class == cla.LAN || rt.env.now >= rt.on(l).spare:
		return true
	}
	return rt.env.cfg.Rand.Uint64()%spareOneIn == 0
}

// comparesSoon reports whether the sets are compared within a settling time or two. Where
// there is a difference that stays, comparisons come ever more seldom.
func (rt *router) comparesSoon(l *link) bool {
	return l.agrees() && l.backoffEnd() <= rt.env.now.Add(2*l.pace.settle)
}

// offerLater offers a bundle that has just arrived, with what else arrives
// within a short while. What is urgent does not wait.
func (ob *outbox) offerLater(l *link, slot uint32) {
	ls := ob.on(l)
	e := ob.idx.entry(slot)
	if !l.supports(featureGather) || e.served() == bundle.Flash || e.is(flagUrgent) || len(ls.delayed) >= maxQueued {
		ob.offerLive(l, slot)
		return
	}
	wait := l.pace.credit
	if l.worth == routing.Useless && e.served() < bundle.Immediate && l.pace.spare > 0 {
		// An offer is smaller than a bundle and would overtake the tree. One end goes
		// first, which spares the other its offer.
		if wait = l.pace.spare; l.decodes() {
			wait += wait / 2
		}
	}
	ls.offerAt = min(ls.offerAt, ob.env.now.Add(wait))
	ls.delayed = append(ls.delayed, ob.idx.ref(slot))
}
