package files

import (
	"slices"

	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

// wanted reports whether this node should download a file.
func (fs *Table) wanted(st *file) bool {
	if st.own || fs.env.Config.Opsec || fs.env.Config.Blind || fs.env.Config.ReadsAll ||
		fs.links.IsGateway() || len(st.inviters) > 0 || fs.env.Now < st.channel.relay {
		return true
	}
	if st.desc.Length <= routing.FloodMax {
		return true // small enough to flood
	}
	return slices.ContainsFunc(st.refs, func(slot uint32) bool {
		e := fs.idx.Entry(slot)
		return e.Budget > 0 || fs.tags.Watched(e.Tag)
	})
}

// Fetch looks for sources of the file in a slot, which may have become wanted.
func (fs *Table) Fetch(slot uint32) {
	if st := fs.byRoot[fs.bySlot[slot]]; st != nil && st.have != nil && !st.have.Full() {
		fs.findSources(st)
	}
}

// FetchAll looks for sources of all wanted files.
func (fs *Table) FetchAll() {
	for _, st := range fs.order {
		fs.findSources(st)
	}
}

// Carry downloads the file in a slot at a neighbour's invitation. It returns false if the
// file is cancelled or does not fit the quota. A file that the store has not opened yet, for
// instance because the disk is full, is downloaded once it has.
func (fs *Table) Carry(l *link.Link, slot uint32) bool {
	st := fs.byRoot[fs.bySlot[slot]]
	if st == nil || st.dropped {
		return false
	}
	if !fs.makeRoom(st, int64(min(st.claimed(slot), 1<<40))-st.bytes) {
		fs.env.Drop(step.DropBlobSpace)
		fs.sendShortage(l, st, fs.quotaShortage(st))
		return false
	}
	fs.sendShortage(l, st, st.shortage)
	st.spare = false
	fetched := fs.wanted(st)
	if h := (inviter{l.ID, slot}); !slices.Contains(st.inviters, h) {
		st.inviters = append(st.inviters, h)
	}
	if !fetched {
		fs.findSources(st)
	}
	return true
}

// An inviter is a neighbour that invited this node to carry the file of a bundle.
type inviter struct {
	link step.LinkID
	slot uint32
}

// forgetInviter cancels the invitations that came over a link.
func (fs *Table) forgetInviter(l *link.Link) {
	for _, st := range fs.order {
		st.inviters = slices.DeleteFunc(st.inviters, func(h inviter) bool { return h.link == l.ID })
	}
}
