package files

import (
	"slices"

	"outrider/mesh/blob"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
)

// An earlyUpload sends the leaves of a blob that is still being written.
type earlyUpload struct {
	num     uint64
	source  step.LeafSource // nil while the link has no such upload
	sent    int
	written int // leaves that the source has
	limit   int // leaves that the neighbour permits
}

func takesEarly(l *link.Link) bool {
	return l != nil && l.Ready && l.Info.Class == cla.LAN && l.Supports(frame.FeatureEarly)
}

// BeginEarly chooses a neighbour that serves one of the tags. num is 0 if there is none.
func (fs *Table) BeginEarly(tags []identity.Tag, source step.LeafSource) (id step.LinkID, num uint64) {
	for l := range fs.links.Ready() {
		e := &fs.on(l).early
		if e.source == nil && takesEarly(l) && l.Fast() && !l.Peer.AllTags &&
			slices.ContainsFunc(tags, func(t identity.Tag) bool { return l.Peer.Serves(fs.tags.Hash(t)) }) {
			*e = earlyUpload{num: e.num + 1, source: source, limit: 1} // the first leaf is the offer
			return l.ID, e.num
		}
	}
	return 0, 0
}

// ExtendEarly records how many leaves the source has.
func (fs *Table) ExtendEarly(id step.LinkID, written int) {
	if l := fs.links.Get(id); l != nil {
		fs.on(l).early.written, l.Dirty = written, true
	}
}

// EndEarly stops the upload, and returns how many leaves it has sent.
func (fs *Table) EndEarly(id step.LinkID) (sent int) {
	l := fs.links.Get(id)
	if l == nil {
		return 0
	}
	fs.on(l).early.source = nil
	return fs.on(l).early.sent
}

func (fs *Table) receivedEarlyWant(l *link.Link, f frame.EarlyWant) {
	if e := &fs.on(l).early; e.num == f.Num {
		e.limit, l.Dirty = f.Limit, true
	}
}

// SendEarly sends the next leaf, and reports whether there was one.
func (fs *Table) SendEarly(l *link.Link) bool {
	e := &fs.on(l).early
	if e.source == nil || e.sent >= min(e.written, e.limit) {
		return false
	}
	if !l.HasRoomForLeaf() {
		return false
	}
	head := frame.Append(nil, frame.Early{Num: e.num, Leaf: e.sent})
	l.SendCounted(head, step.LoadEarly{Source: e.source, Leaf: e.sent}, blob.LeafSize, link.Stream{Leaves: true})
	e.sent++
	return true
}

// TakesEarly reports whether a link may carry early transfers.
func (fs *Table) TakesEarly(id step.LinkID) bool { return takesEarly(fs.links.Get(id)) }

// FreeLeaves returns how many leaves fit the quota besides those that are stored or requested.
func (fs *Table) FreeLeaves() int {
	return int(min(fs.env.Limits.BlobBytes-fs.used-fs.pendingBytes(), blob.MaxLength) / blob.LeafSize)
}
