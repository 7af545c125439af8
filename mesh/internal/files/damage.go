package files

import (
	"slices"

	"outrider/mesh/blob"
	"outrider/mesh/internal/step"
)

// maxRelapses is how often a file's leaves may be lost again after they were fetched to
// repair it. Beyond that the disk is taken to be bad, and the file is not fetched any more.
const maxRelapses = 3

// damage records what the disk has lost of a file since the node started.
type damage struct {
	lost     *blob.Bitmap // leaves that were unreadable at some time; nil if none was
	relapses int
}

func (d damage) hopeless() bool { return d.relapses >= maxRelapses }

// Unreadable handles leaves that the store has lost, from first up to end. They are no longer
// offered, and are requested from the neighbours if the file is wanted here.
func (fs *Table) Unreadable(root blob.Root, first, end int) {
	st := fs.byRoot[root]
	if st == nil || st.have == nil {
		return
	}
	first, end = max(first, 0), min(end, st.have.Len())
	if first >= end || st.have.Next(first) >= end {
		return // another reader has reported them
	}
	if st.damage.lost == nil {
		st.damage.lost = blob.NewBitmap(st.have.Len())
	}
	relapsed := false
	for leaf := st.have.Next(first); leaf < end; leaf = st.have.Next(leaf + 1) {
		relapsed = relapsed || st.damage.lost.Has(leaf)
		st.damage.lost.Set(leaf)
		st.have.Clear(leaf)
		fs.refund(st, leaf)
	}
	if relapsed {
		st.damage.relapses++
	}
	fs.env.Drop(step.DropDamaged)
	fs.restartGroup(st, st.desc.Geometry().GroupOf(first))
	if st.done {
		st.done = false
		fs.resubscribe(st)
		fs.findSources(st)
	}
	fs.env.Event(step.BlobProgress{Root: root, Have: st.have.Count(), Total: st.have.Len()})
	fs.retryAll()
}

// refund undoes charge.
func (fs *Table) refund(st *file, leaf int) {
	n := min(st.bytes, int64(st.desc.Geometry().LeafLen(leaf)))
	st.bytes -= n
	fs.used -= n
}

// resubscribe renews the subscriptions that ended when a file was complete, so that
// neighbours learn of the leaves that are repaired.
func (fs *Table) resubscribe(st *file) {
	for l := range fs.links.Ready() {
		if ls := fs.on(l); ls.knows[st.desc.Root] && len(ls.subs) < maxSubs {
			ls.subs[st.desc.Root] = true
		}
	}
}

// restartGroup cancels the download of a group. The next request asks for its proof again.
func (fs *Table) restartGroup(st *file, group int) {
	st.proven[group] = false
	l := fs.links.Get(st.busy[group])
	if l == nil {
		return
	}
	for _, p := range slices.Clone(fs.on(l).pulls) {
		if p.root == st.desc.Root && p.group == group {
			fs.stop(l, p)
			fs.endPull(l, p)
		}
	}
}

// damaged reports whether the disk has lost leaves that have not come again.
func (st *file) damaged() bool {
	if st.have == nil || st.have.Full() {
		return false
	}
	return st.damage.hopeless() || st.damage.lost != nil && st.have.NextOnlyIn(st.damage.lost, 0) < st.have.Len()
}
