package mesh

import (
	"maps"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// A bundle with the header flag archive is for a compliance reader too, whose
// node may meet nobody before the others' purge is everywhere. Its origin
// keeps it until its lifetime ends, and hands it to a neighbour that says it
// serves such a reader; there it is kept as well, so that nothing is lost while
// the reader is locked.

// archives tells whether a compliance reader of this node reads a bundle.
func (w *served) archives(e *entry) bool {
	return e.is(flagArchive) && w.modes[e.tag]&watchArchive != 0
}

// lacksKept tells whether a purged bundle is wanted here all the same.
func (w *served) lacksKept(e *entry) bool {
	return e.state == purged && !e.is(flagKept) && !e.is(flagConsumed) && w.archives(e)
}

// keeps tells whether a bundle's payload stays when it is purged. What is only
// known by its purge record has none.
func (cu *custodian) keeps(e *entry, before state) bool {
	here := before == held || before == pending && e.size > 0
	return e.is(flagArchive) && (e.is(flagOwn) || here && cu.tags.archives(e))
}

// keepsSpare tells whether a recipient's node keeps a purged message for the archive too, in case
// its origin is lost first. Kept bundles are never evicted, so spares take only space that is plentiful.
func (cu *custodian) keepsSpare(e *entry, h bundle.Header, purgedHere bool) bool {
	opened := e.state == held && cu.tags.watched(e.tag) && (purgedHere || e.is(flagConsumed))
	return opened && h.Kind == bundle.KindMessage && h.Flags == bundle.FlagArchive &&
		cu.idx.bytes() < cu.idx.relayLimit()/4 && cu.links.peer(e.ingress).bytes < cu.share(cu.idx.relayLimit())/4
}

// watchedArchive notes tags of a compliance reader.
func (w *served) watchedArchive(tags []identity.Tag) {
	var shared []identity.Tag // with a member who lives here: neighbours would hear of no change
	for _, t := range tags {
		if w.modes[t]&(watchLoud|watchArchive) == watchLoud {
			shared = append(shared, t)
		}
		w.modes[t] |= watchArchive
		w.archive = true
	}
	for l := range w.links.all() {
		if len(shared) > 0 {
			w.tellAgain(l, shared...)
		}
	}
}

// How far the offer of a kept bundle to one neighbour is.
const (
	keptOffered = 1
	keptPicked  = 2
	keptDone    = 3 // picked, and no longer queued
)

// forgetKept lets kept bundles be offered again, except those whose offer is still in progress.
// Their pick would be answered with the purge record, the archive would ask again, and two such
// requests in flight would undo each other for as long as the link lasts.
func (ob *outbox) forgetKept(l *link, unanswered map[uint64][]ref) {
	open := map[ref]bool{}
	for _, refs := range unanswered {
		for _, r := range refs {
			if ob.on(l).kept[r] == keptOffered {
				open[r] = true
			}
		}
	}
	maps.DeleteFunc(ob.on(l).kept, func(r ref, state uint8) bool { return state != keptPicked && !open[r] })
}

// offersKept tells whether a purged bundle is offered to a neighbour that
// serves a compliance reader: once on each link.
func (ob *outbox) offersKept(l *link, e *entry, at ref) bool {
	ls := ob.on(l)
	if e.state != purged || !e.is(flagKept) || !e.is(flagArchive) || !l.peer.archive || !l.peer.serves(ob.tags.hash(e.tag)) || ls.kept[at] != 0 {
		return false
	}
	if ls.kept == nil {
		ls.kept = map[ref]uint8{}
	}
	ls.kept[at] = keptOffered
	return true
}

// tellReaders offers a bundle that was just purged to compliance readers in
// contact, who may not have it yet.
func (ob *outbox) tellReaders(slot uint32) {
	e := ob.idx.entry(slot)
	if !e.is(flagKept) {
		return
	}
	hash := ob.tags.hash(e.tag)
	for l := range ob.links.ready() {
		if l.peer.archive && l.peer.serves(hash) {
			ob.offerReaders(l)
		}
	}
}

// mayLack tells whether an offer that cannot be taken now may be missed later: the bundle
// is being purged here, or was asked for and its purge record may come in its place.
func (w *served) mayLack(short uint64) bool {
	if slot := w.idx.lookup(short); slot != 0 {
		e := w.idx.entry(slot)
		return w.lacksKept(e) || e.state == purging && w.archives(e)
	}
	return w.archive
}

// askKept has a lacking bundle offered again by who may have offered it at the wrong moment.
func (w *served) askKept(e *entry) {
	if !w.lacksKept(e) {
		return
	}
	for l := range w.links.all() {
		if w.on(l).mayKeep {
			w.on(l).mayKeep = !w.tellAgain(l, e.tag)
		}
	}
}

// tellAgain adds tags that a neighbour has been told already. It offers a kept bundle once
// on a link, and anew when a tag is added.
func (w *served) tellAgain(l *link, tags ...identity.Tag) (sent bool) {
	ls := w.on(l)
	if !l.ready || !l.agrees() || ls.tagsVersion != w.version {
		return false
	}
	f := tagsFrame{All: w.all, Archive: true}
	for _, t := range tags {
		if i, told := slices.BinarySearch(ls.tagsTold, w.hash(t)); told {
			f.Add = append(f.Add, ls.tagsTold[i])
		}
	}
	slices.Sort(f.Add)
	if f.Add = slices.Compact(f.Add); !f.All && len(f.Add) == 0 {
		return false
	}
	l.send(f)
	return true
}
