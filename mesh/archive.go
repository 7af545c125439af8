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

const watchArchive = 4 // of a compliance reader: kept although purged

// archives tells whether a compliance reader of this node reads a bundle.
func (m *Machine) archives(e *entry) bool {
	return e.is(flagArchive) && m.tags.tags[e.tag]&watchArchive != 0
}

// lacksKept tells whether a purged bundle is wanted here all the same.
func (m *Machine) lacksKept(e *entry) bool {
	return e.state == purged && !e.is(flagKept) && !e.is(flagConsumed) && m.archives(e)
}

// keeps tells whether a bundle's payload stays when it is purged. What is only
// known by its purge record has none.
func (m *Machine) keeps(e *entry, before state) bool {
	here := before == held || before == pending && e.size > 0
	return e.is(flagArchive) && (e.is(flagOwn) || here && m.archives(e))
}

// keepsSpare tells whether a recipient's node keeps a purged message for the archive too, in case
// its origin is lost first. Kept bundles are never evicted, so spares take only space that is plentiful.
func (m *Machine) keepsSpare(e *entry, h bundle.Header, purgedHere bool) bool {
	opened := e.state == held && m.tags.watched(e.tag) && (purgedHere || e.is(flagConsumed))
	return opened && h.Kind == bundle.KindMessage && h.Flags == bundle.FlagArchive &&
		m.space.total < m.relayLimit()/4 && m.peers[e.ingress].bytes < m.share(m.relayLimit())/4
}

// watchedArchive notes tags of a compliance reader.
func (m *Machine) watchedArchive(in Watched) {
	var shared []identity.Tag // with a member who lives here: neighbours would hear of no change
	for _, t := range in.Add {
		if m.tags.tags[t]&(watchLoud|watchArchive) == watchLoud {
			shared = append(shared, t)
		}
		m.tags.tags[t] |= watchArchive
		m.tags.archive = true
	}
	for _, l := range m.slots {
		if l != nil && len(shared) > 0 {
			m.tellAgain(l, shared...)
		}
	}
	for slot, e := range m.idx.all() {
		if e.state == purged && e.is(flagKept) && m.archives(e) {
			m.deliver(slot)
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
func (l *link) forgetKept() {
	open := map[ref]bool{}
	for _, refs := range l.offers {
		for _, r := range refs {
			if l.kept[r] == keptOffered {
				open[r] = true
			}
		}
	}
	maps.DeleteFunc(l.kept, func(r ref, state uint8) bool { return state != keptPicked && !open[r] })
}

// offersKept tells whether a purged bundle is offered to a neighbour that
// serves a compliance reader: once on each link.
func (m *Machine) offersKept(l *link, e *entry, at ref) bool {
	if e.state != purged || !e.is(flagKept) || !e.is(flagArchive) || !l.peer.archive || !l.peer.serves(m.tags.hash(m, e.tag)) || l.kept[at] != 0 {
		return false
	}
	if l.kept == nil {
		l.kept = map[ref]uint8{}
	}
	l.kept[at] = keptOffered
	return true
}

// tellReaders offers a bundle that was just purged to compliance readers in
// contact, who may not have it yet.
func (m *Machine) tellReaders(slot uint32) {
	e := &m.idx.entries[slot]
	if !e.is(flagKept) {
		return
	}
	hash := m.tags.hash(m, e.tag)
	for _, l := range m.slots {
		if l != nil && l.ready && l.peer.archive && l.peer.serves(hash) {
			m.offerReaders(l)
		}
	}
}

// mayLack tells whether an offer that cannot be taken now may be missed later: the bundle
// is being purged here, or was asked for and its purge record may come in its place.
func (m *Machine) mayLack(short uint64) bool {
	if slot := m.idx.byShort[short]; slot != 0 {
		e := &m.idx.entries[slot]
		return m.lacksKept(e) || e.state == purging && m.archives(e)
	}
	return m.tags.archive
}

// askKept has a lacking bundle offered again by who may have offered it at the wrong moment.
func (m *Machine) askKept(e *entry) {
	if !m.lacksKept(e) {
		return
	}
	for _, l := range m.slots {
		if l != nil && l.mayKeep {
			l.mayKeep = !m.tellAgain(l, e.tag)
		}
	}
}

// tellAgain adds tags that a neighbour has been told already. It offers a kept bundle once
// on a link, and anew when a tag is added.
func (m *Machine) tellAgain(l *link, tags ...identity.Tag) (sent bool) {
	if !l.ready || !m.agrees(l) || l.tagsVersion != m.tags.version {
		return false
	}
	f := tagsFrame{All: m.tags.all, Archive: true}
	for _, t := range tags {
		if i, told := slices.BinarySearch(l.tagsTold, m.tags.hash(m, t)); told {
			f.Add = append(f.Add, l.tagsTold[i])
		}
	}
	slices.Sort(f.Add)
	if f.Add = slices.Compact(f.Add); !f.All && len(f.Add) == 0 {
		return false
	}
	m.send(l, f)
	return true
}
