package watch

import (
	"slices"

	"outrider/mesh/identity"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
)

// A bundle with the archive flag is also for the archive user, whose node may be unreachable
// until after the purge. Its origin therefore keeps it until it expires, and offers it to a
// neighbour that serves an archive user. That node keeps it too, so nothing is lost while the
// user is locked.

// HasArchive reports whether this node serves an archive user.
func (w *List) HasArchive() bool { return w.archive }

// Archives reports whether a bundle is for an archive user on this node.
func (w *List) Archives(e *index.Entry) bool {
	return e.Is(index.FlagArchive) && w.modes[e.Tag]&forArchive != 0
}

// ArchiveLacks reports whether the archive here still needs a purged bundle.
func (w *List) ArchiveLacks(e *index.Entry) bool {
	return e.State == index.Purged && !e.Is(index.FlagKept) && !e.Is(index.FlagConsumed) && w.Archives(e)
}

// AddArchive marks tags as an archive user's.
func (w *List) AddArchive(tags []identity.Tag) {
	var shared []identity.Tag // already advertised for a local member, so the hashes do not change
	for _, t := range tags {
		if w.modes[t]&(advertised|forArchive) == advertised {
			shared = append(shared, t)
		}
		w.modes[t] |= forArchive
		w.archive = true
	}
	for l := range w.links.All() {
		if len(shared) > 0 {
			w.repeat(l, shared...)
		}
	}
}

// NoteOffer remembers a neighbour whose offer the archive may need repeated.
func (w *List) NoteOffer(l *link.Link, short uint64) {
	w.on(l).mayKeep = w.on(l).mayKeep || w.mayLack(short)
}

// mayLack reports whether an offer that is declined now may be missed later: the bundle is
// being purged, or its purge record may arrive in its place.
func (w *List) mayLack(short uint64) bool {
	if slot := w.idx.Lookup(short); slot != 0 {
		e := w.idx.Entry(slot)
		return w.ArchiveLacks(e) || e.State == index.Purging && w.Archives(e)
	}
	return w.archive
}

// RequestKept makes neighbours repeat their offer of a purged bundle that the archive lacks.
func (w *List) RequestKept(e *index.Entry) {
	if !w.ArchiveLacks(e) {
		return
	}
	for l := range w.links.All() {
		if w.on(l).mayKeep {
			w.on(l).mayKeep = !w.repeat(l, e.Tag)
		}
	}
}

// repeat advertises tags again. A neighbour offers a kept bundle only once per link, unless a
// tag is added.
func (w *List) repeat(l *link.Link, tags ...identity.Tag) (sent bool) {
	ls := w.on(l)
	if !l.Ready || !l.SameGeneration() || ls.version != w.version {
		return false
	}
	f := frame.Tags{All: w.all, Archive: true}
	for _, t := range tags {
		if i, told := slices.BinarySearch(ls.hashes, w.Hash(t)); told {
			f.Add = append(f.Add, ls.hashes[i])
		}
	}
	slices.Sort(f.Add)
	f.Add = slices.Compact(f.Add)
	if !f.All && len(f.Add) == 0 {
		return false
	}
	l.Send(f)
	return true
}
