package mesh

import (
	"encoding/binary"
	"maps"
	"slices"

	"outrider/mesh/identity"
	"outrider/mesh/reconcile"
)

// Neighbours meet repeatedly and their tags rarely change. STATE therefore carries a digest of
// the tags that a node remembers of its peer. If it matches, the peer sends no TAGS.

// tagsDigest summarises a complete advertisement.
func tagsDigest(salt reconcile.Salt, hashes []uint32, all, archive bool) uint32 {
	b := append(make([]byte, 0, 1+4*len(hashes)), bitIf(all, 2)|bitIf(archive, 4))
	for _, h := range hashes {
		b = binary.BigEndian.AppendUint32(b, h)
	}
	return uint32(salt.Hash(b))
}

// tagsLink is what was advertised on one link.
type tagsLink struct {
	hashes  []uint32
	version uint64
	mayKeep bool // the neighbour offered something that the archive here may turn out to lack
}

func (w *served) on(l *link) *tagsLink { return w.perLink[l.slot] }

// update adds and removes tags, and reports whether the first tag ever was added.
// Neighbours learn of the change at the next Advertise.
func (w *served) update(add, remove []identity.Tag, quiet bool) (first bool) {
	mode := uint8(watchLoud)
	if quiet {
		mode = watchQuiet
	}
	for _, t := range remove {
		if w.modes[t] &^= mode | watchArchive; w.modes[t] == 0 {
			delete(w.modes, t)
		}
	}
	for _, t := range add {
		w.modes[t] |= mode
	}
	first = !w.begun && len(add) > 0
	w.begun = w.begun || first
	return first
}

// public reports whether neighbours may know that a tag is delivered here.
func (w *served) public(t identity.Tag) bool { return w.modes[t]&watchLoud != 0 }

// tags returns all watched tags, in no order.
func (w *served) tags() []identity.Tag { return slices.Collect(maps.Keys(w.modes)) }

// linkUp advertises the tags on a new link, unless the neighbour may remember them.
func (w *served) linkUp(l *link) {
	w.perLink[l.slot] = &tagsLink{}
	if !w.env.config.Opsec && l.peer.toldTags != w.version {
		w.advertiseTo(l)
	}
}

// recall takes the tags as advertised if the neighbour's STATE shows that it remembers them.
// It reports whether this node remembers tags of the neighbour.
func (w *served) recall(l *link) bool {
	ls := w.on(l)
	if !l.supports(featureRecall) || !l.sameGeneration() {
		return false
	}
	if ls.version == 0 && l.remote.KnownTags == tagsDigest(w.env.config.Salt, w.hashes, w.all, w.archive) {
		ls.hashes, ls.version = w.hashes, w.version
	}
	return l.peer.allTags || len(l.peer.tags) > 0
}

// linkDown records which version of the tags the neighbour will remember.
func (w *served) linkDown(l *link) {
	if l.supports(featureRecall) {
		l.peer.toldTags = w.on(l).version
	}
	w.perLink[l.slot] = nil
}

// readvertise sends the tags under a new generation's salt.
func (w *served) readvertise() {
	if w.begun && !w.env.config.Opsec {
		w.advertise()
	}
}

// hasArchive reports whether this node serves an archive user.
func (w *served) hasArchive() bool { return w.archive }

// noteOffer remembers a neighbour whose offer the archive may need repeated.
func (w *served) noteOffer(l *link, short uint64) {
	w.on(l).mayKeep = w.on(l).mayKeep || w.mayLack(short)
}
