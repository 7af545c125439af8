package files

import (
	"cmp"
	"slices"

	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

const (
	spareShare   = 16             // spare copies are fetched only into the first sixteenth of the quota
	maxSpareAsks = frame.MaxRoots // for each link, which leaves most subscriptions to wanted files
)

// wantsSpare reports whether this node would fetch a file that nobody asked it to carry.
func (fs *Table) wantsSpare(st *file) bool {
	if st.have == nil || st.have.Full() || fs.wanted(st) {
		return false
	}
	e := fs.idx.Entry(st.refs[0])
	return !e.Is(index.FlagDirect) && e.WorthSpare(fs.env.Now) &&
		routing.SpareFile(st.desc.Length, func() bool { return fs.links.Acquainted(fs.tags.Hash(e.Tag)) }) &&
		fs.used-st.bytes+int64(st.desc.Length) <= fs.env.Limits.BlobBytes/spareShare
}

// askSpare asks a neighbour for the newest of the files of which this node wants a spare copy.
func (fs *Table) askSpare(l *link.Link, among ...*file) {
	ls := fs.on(l)
	if len(ls.spare) == maxSpareAsks || !fs.links.CarriesSpare(l) {
		return
	}
	among = slices.DeleteFunc(slices.Clone(among), func(st *file) bool { return !fs.wantsSpare(st) })
	slices.SortFunc(among, func(a, b *file) int { return cmp.Compare(fs.idx.Entry(b.refs[0]).Seq, fs.idx.Entry(a.refs[0]).Seq) })
	f := frame.BlobAsk{Spare: true}
	for _, st := range among[:min(len(among), maxSpareAsks-len(ls.spare))] {
		f.Roots = append(f.Roots, st.desc.Root)
	}
	if len(f.Roots) > 0 {
		ls.spare = append(ls.spare, f.Roots...)
		l.Send(f)
	}
}

// pullSpare requests one run of a spare copy, if no other file is coming over the link.
func (fs *Table) pullSpare(l *link.Link) {
	ls := fs.on(l)
	if len(ls.spare) == 0 || len(ls.pulls) > 0 || len(ls.have) == 0 || fs.LeavesWriting() >= maxWriting || !fs.links.CarriesSpare(l) {
		return
	}
	for _, root := range ls.spare {
		if ls.have[root] == nil {
			continue
		}
		st := fs.byRoot[root]
		if !fs.wantsSpare(st) {
			continue
		}
		if p := fs.nextRun(l, st); p != nil && fs.used+fs.pendingBytes()+p.bytes() <= fs.env.Limits.BlobBytes/spareShare {
			st.spare = true
			fs.beginPull(l, st, p)
			return
		}
	}
}

// makeRoom reports whether so many more bytes fit the quota, and deletes spare copies of other
// files until they do.
func (fs *Table) makeRoom(needed *file, need int64) bool {
	fs.trimCache(fs.env.Limits.BlobBytes - fs.used - need)
	for _, st := range slices.Backward(fs.order) {
		if fs.used+need <= fs.env.Limits.BlobBytes || need > fs.env.Limits.BlobBytes {
			break
		}
		if st.spare && st != needed && !fs.wanted(st) {
			fs.dropSpare(st)
		}
	}
	return fs.used+need <= fs.env.Limits.BlobBytes
}

// dropSpare deletes a file's leaves. It is opened again, empty, after a pause.
func (fs *Table) dropSpare(st *file) {
	fs.dropLeaves(st)
	st.paused = fs.env.Now.Add(blobPause)
	fs.next = min(fs.next, st.paused)
}

// dropLeaves ends a file's transfers and deletes its leaves, but keeps track of its bundles.
func (fs *Table) dropLeaves(st *file) {
	fs.abort(st)
	next := newFile(st.desc)
	next.refs = st.refs
	next.rivals = st.rivals
	next.prec = st.prec
	next.badSources = st.badSources
	*st = *next
	fs.env.Emit(step.DropBlob{Root: st.desc.Root})
}
