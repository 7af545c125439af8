package watch

import (
	"encoding/binary"
	"slices"

	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
	"outrider/mesh/reconcile"
)

// Neighbours meet repeatedly and their tags rarely change. STATE therefore carries a digest of
// the tags that a node remembers of its peer. If it matches, the peer sends no TAGS.

// Digest summarises a complete advertisement.
func Digest(salt reconcile.Salt, hashes []uint32, all, archive bool) uint32 {
	b := append(make([]byte, 0, 1+4*len(hashes)), frame.BitIf(all, 2)|frame.BitIf(archive, 4))
	for _, h := range hashes {
		b = binary.BigEndian.AppendUint32(b, h)
	}
	return uint32(salt.Hash(b))
}

// LinkUp advertises the tags on a new link, unless the neighbour may remember them.
func (w *List) LinkUp(l *link.Link) {
	w.perLink[l.Slot] = &linkState{}
	if !w.env.Config.Opsec && l.Peer.ToldTags != w.version {
		w.AdvertiseTo(l)
	}
}

// Recall takes the tags as advertised if the neighbour's STATE shows that it remembers them.
// It reports whether this node remembers tags of the neighbour.
func (w *List) Recall(l *link.Link) bool {
	ls := w.on(l)
	if !l.Supports(frame.FeatureRecall) || !l.SameGeneration() {
		return false
	}
	if ls.version == 0 && l.Remote.KnownTags == Digest(w.env.Config.Salt, w.hashes, w.all, w.archive) {
		ls.hashes, ls.version = w.hashes, w.version
	}
	return l.Peer.AllTags || len(l.Peer.Tags) > 0
}

// LinkDown records which version of the tags the neighbour will remember.
func (w *List) LinkDown(l *link.Link) {
	if l.Supports(frame.FeatureRecall) {
		l.Peer.ToldTags = w.on(l).version
	}
	w.perLink[l.Slot] = nil
}

// Readvertise sends the tags under a new generation's salt.
func (w *List) Readvertise() {
	if w.begun && !w.env.Config.Opsec {
		w.Advertise()
	}
}

// Advertise recomputes the advertisement and sends any change to all neighbours. Too many tags
// are advertised as "everything", which costs bandwidth but loses nothing.
func (w *List) Advertise() {
	var hashes []uint32
	for t, kind := range w.modes { // order does not matter: sorted below
		if kind&advertised != 0 {
			hashes = append(hashes, w.Hash(t))
		}
	}
	slices.Sort(hashes)
	hashes = slices.Compact(hashes)
	all := w.env.Config.ReadsAll || len(hashes) > reconcile.MaxRice
	if all {
		hashes = nil
	}
	if all == w.all && slices.Equal(hashes, w.hashes) {
		return
	}
	w.hashes, w.all = hashes, all
	w.version++
	for l := range w.links.Ready() {
		w.AdvertiseTo(l)
	}
}

// AdvertiseTo brings one neighbour up to date.
func (w *List) AdvertiseTo(l *link.Link) {
	ls := w.on(l)
	if ls.version == w.version {
		return
	}
	add, remove := difference(ls.hashes, w.hashes)
	f := frame.Tags{All: w.all, Archive: w.archive, Add: add, Remove: remove}
	if ls.version == 0 || len(add)+len(remove) > len(w.hashes) {
		f.Replace = true
		f.Add = w.hashes
		f.Remove = nil
	}
	ls.hashes, ls.version = w.hashes, w.version
	l.Send(f)
}

// difference returns what is only in new and what is only in old, both of
// which are sorted.
func difference(old, new []uint32) (add, remove []uint32) {
	for len(old) > 0 || len(new) > 0 {
		switch {
		case len(old) == 0 || len(new) > 0 && new[0] < old[0]:
			add = append(add, new[0])
			new = new[1:]
		case len(new) == 0 || old[0] < new[0]:
			remove = append(remove, old[0])
			old = old[1:]
		default:
			old, new = old[1:], new[1:]
		}
	}
	return add, remove
}

// HandleTags applies a neighbour's advertisement.
func (w *List) HandleTags(l *link.Link, f frame.Tags) {
	p := l.Peer
	if f.Replace {
		p.Tags = nil
	}
	merged := append(only(p.Tags, f.Remove), f.Add...)
	slices.Sort(merged)
	merged = slices.Compact(merged)
	p.AllTags = f.All
	if len(merged) > reconcile.MaxRice {
		merged, p.AllTags = nil, true
	}
	p.SetTags(merged)
	p.Archive = f.Archive
}

func only(set, without []uint32) []uint32 {
	_, keep := difference(set, without)
	return keep
}

// Rehash converts neighbours' tag hashes to the new salt, as far as stored bundles reveal the
// tags. A neighbour that has switched already needs no conversion; the others advertise again
// when they do.
func (w *List) Rehash(before reconcile.Salt) {
	readers := map[uint32][]*link.Peer{} // by the former hash
	for _, p := range w.links.Others() {
		old := p.Tags
		p.ClearAvoided()
		if w.hasSwitched(p) {
			continue
		}
		p.Tags = nil
		for _, hash := range old {
			readers[hash] = append(readers[hash], p)
		}
	}
	for _, e := range w.idx.All() {
		if len(readers) == 0 {
			break
		}
		was := uint32(before.Hash(e.Tag[:]) >> 32)
		for _, p := range readers[was] {
			p.Tags = append(p.Tags, w.Hash(e.Tag))
		}
		delete(readers, was)
	}
	for _, p := range w.links.Others() {
		slices.Sort(p.Tags)
		p.SetTags(p.Tags)
	}
}

// hasSwitched reports whether a neighbour was at the new generation before this node.
func (w *List) hasSwitched(p *link.Peer) bool {
	return w.links.Any(func(l *link.Link) bool { return l.Peer == p && l.Ready && l.SameGeneration() })
}
