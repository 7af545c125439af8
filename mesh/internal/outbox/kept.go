package outbox

import (
	"maps"

	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
)

// The progress of a purged bundle that is kept for an archive, on one link.
const (
	keptOffered = 1
	keptPicked  = 2
	keptDone    = 3 // picked, and no longer queued
)

// OfferKept reports whether to offer a purged bundle to a neighbour that serves an archive
// user, and records the offer. It is made once per link.
func (ob *Outbox) OfferKept(l *link.Link, e *index.Entry, at index.Ref) bool {
	ls := ob.on(l)
	if e.State != index.Purged || !e.Is(index.FlagKept) || !e.Is(index.FlagArchive) ||
		!l.Peer.Archive || !l.Peer.Serves(ob.tags.Hash(e.Tag)) || ls.kept[at] != 0 {
		return false
	}
	if ls.kept == nil {
		ls.kept = map[index.Ref]uint8{}
	}
	ls.kept[at] = keptOffered
	return true
}

// PickKept records that the neighbour picked an entry, if that was offered as a kept bundle.
func (ob *Outbox) PickKept(l *link.Link, at index.Ref) {
	if ob.on(l).kept[at] == keptOffered {
		ob.on(l).kept[at] = keptPicked
	}
}

// KeptOffered reports whether an entry was offered as a kept bundle.
func (ob *Outbox) KeptOffered(l *link.Link, at index.Ref) bool { return ob.on(l).kept[at] != 0 }

// KeptPicked reports whether the neighbour wants the kept bundle instead of its purge record.
func (ob *Outbox) KeptPicked(l *link.Link, at index.Ref) bool { return ob.on(l).kept[at] >= keptPicked }

// ForgetKept lets kept bundles be offered again, except those whose offer is still in progress.
// Their pick would be answered with the purge record, the archive would ask again, and two such
// requests in flight would undo each other for as long as the link lasts.
func (ob *Outbox) ForgetKept(l *link.Link, unanswered map[uint64][]index.Ref) {
	open := map[index.Ref]bool{}
	for _, refs := range unanswered {
		for _, r := range refs {
			if ob.on(l).kept[r] == keptOffered {
				open[r] = true
			}
		}
	}
	maps.DeleteFunc(ob.on(l).kept, func(r index.Ref, state uint8) bool { return state != keptPicked && !open[r] })
}

// OfferToArchives offers a bundle that was just purged to the neighbours whose archive may
// lack it.
func (ob *Outbox) OfferToArchives(slot uint32) {
	e := ob.idx.Entry(slot)
	if !e.Is(index.FlagKept) {
		return
	}
	hash := ob.tags.Hash(e.Tag)
	for l := range ob.links.Ready() {
		if l.Peer.Archive && l.Peer.Serves(hash) {
			ob.OfferRouted(l)
		}
	}
}
