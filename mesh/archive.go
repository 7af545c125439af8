package mesh

import (
	"maps"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// A bundle with the archive flag is also for the archive user, whose node may be unreachable
// until after the purge. Its origin therefore keeps it until it expires, and offers it to a
// neighbour that serves an archive user. That node keeps it too, so nothing is lost while the
// user is locked.

// archives reports whether a bundle is for an archive user on this node.
func (w *served) archives(e *entry) bool {
	return e.is(flagArchive) && w.modes[e.tag]&watchArchive != 0
}

// archiveLacks reports whether the archive here still needs a purged bundle.
func (w *served) archiveLacks(e *entry) bool {
	return e.state == purged && !e.is(flagKept) && !e.is(flagConsumed) && w.archives(e)
}

// keeps reports whether a payload stays on disk for the archive after its purge.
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

// addArchive marks tags as an archive user's.
func (w *served) addArchive(tags []identity.Tag) {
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
			w.repeat(l, shared...)
		}
	}
}

// The progress of a purged bundle that is kept for an archive, on one link.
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

// offerKept reports whether to offer a purged bundle to a neighbour that serves an archive
// user, and records the offer. It is made once per link.
func (ob *outbox) offerKept(l *link, e *entry, at ref) bool {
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

// offerToArchives offers a bundle that was just purged to the neighbours whose archive may
// lack it.
func (ob *outbox) offerToArchives(slot uint32) {
	e := ob.idx.entry(slot)
	if !e.is(flagKept) {
		return
	}
	hash := ob.tags.hash(e.tag)
	for l := range ob.links.ready() {
		if l.peer.archive && l.peer.serves(hash) {
			ob.offerRouted(l)
		}
	}
}

// mayLack reports whether an offer that is declined now may be missed later: the bundle is
// being purged, or its purge record may arrive in its place.
func (w *served) mayLack(short uint64) bool {
	if slot := w.idx.lookup(short); slot != 0 {
		e := w.idx.entry(slot)
		return w.archiveLacks(e) || e.state == purging && w.archives(e)
	}
	return w.archive
}

// requestKept makes neighbours repeat their offer of a purged bundle that the archive lacks.
func (w *served) requestKept(e *entry) {
	if !w.archiveLacks(e) {
		return
	}
	for l := range w.links.all() {
		if w.on(l).mayKeep {
			w.on(l).mayKeep = !w.repeat(l, e.tag)
		}
	}
}

// repeat advertises tags again. A neighbour offers a kept bundle only once per link, unless a
// tag is added.
func (w *served) repeat(l *link, tags ...identity.Tag) (sent bool) {
	ls := w.on(l)
	if !l.ready || !l.sameGeneration() || ls.version != w.version {
		return false
	}
	f := tagsFrame{All: w.all, Archive: true}
	for _, t := range tags {
		if i, told := slices.BinarySearch(ls.hashes, w.hash(t)); told {
			f.Add = append(f.Add, ls.hashes[i])
		}
	}
	slices.Sort(f.Add)
	if f.Add = slices.Compact(f.Add); !f.All && len(f.Add) == 0 {
		return false
	}
	l.send(f)
	return true
}
