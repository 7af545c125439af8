package files

import (
	"errors"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/internal/step"
)

// A BlobResult is the outcome of one WriteProof (Leaf -1) or WriteLeaf.
type BlobResult struct {
	Root  blob.Root
	Group int
	Leaf  int
	Err   error
}

// Opened handles the store's answer to OpenBlob: which leaves are on disk.
func (fs *Table) Opened(d blob.Descriptor, have *blob.Bitmap, err error, obs Observer) {
	st := fs.byRoot[d.Root]
	if st == nil || st.desc != d || st.have != nil {
		return // may answer an earlier claimed length
	}
	st.dropped = fs.cancelled(st)
	if st.dropped {
		return
	}
	if errors.Is(err, step.ErrVerify) {
		fs.disproved(st)
		return
	}
	if err != nil || have == nil || have.Len() != st.desc.Geometry().Leaves() {
		fs.pauseFor(st, err)
		return
	}
	st.have, st.since = have, fs.env.Now
	for i := st.have.Next(0); i < st.have.Len(); i = st.have.Next(i + 1) {
		fs.charge(st, i)
	}
	st.news = true
	fs.finish(st, obs)
	fs.findSources(st)
	for l := range fs.links.Ready() {
		if fs.on(l).subs[st.desc.Root] {
			fs.announce(l, st)
		}
		fs.askSpare(l, st)
	}
	fs.reviewSpace(st)
}

// charge counts a stored leaf against the quota.
func (fs *Table) charge(st *file, leaf int) {
	if !st.own {
		n := int64(st.desc.Geometry().LeafLen(leaf))
		st.bytes += n
		fs.used += n
	}
}

// finish reports a file once, when its last leaf is on disk.
func (fs *Table) finish(st *file, obs Observer) {
	if !st.have.Full() || st.done {
		return
	}
	st.done = true
	fs.env.Event(step.BlobComplete{Root: st.desc.Root})
	for _, h := range st.inviters {
		if l := fs.links.Get(h.link); l != nil && l.Ready && slices.Contains(st.refs, h.slot) {
			obs.FileFetched(l, h.slot)
		}
	}
	st.inviters = nil
	for _, slot := range st.refs {
		if st.adopted {
			obs.FileAdopted(slot)
		}
		obs.FileComplete(slot)
	}
}

// Written handles the store's results for proofs and leaves.
func (fs *Table) Written(results []BlobResult, obs Observer) {
	for _, r := range results {
		st := fs.byRoot[r.Root]
		if st == nil || st.have == nil {
			continue
		}
		if r.Leaf < 0 {
			if r.Err != nil {
				fs.proofFailed(st, r)
			}
			delete(st.proving, r.Group)
			continue
		}
		fs.leafWritten(st, r, obs)
	}
	for l := range fs.links.Ready() {
		l.Dirty = true
	}
}

func (fs *Table) proofFailed(st *file, r BlobResult) {
	first, end := st.desc.Geometry().GroupRange(r.Group)
	for leaf := first; leaf < end; leaf++ {
		delete(st.writing, leaf) // they fail for want of the proof, whoever gave them
	}
	fs.restartGroup(st, r.Group)
	fs.writeFailed(st, st.proving[r.Group], r.Err)
}

// pauseFor pauses a download after the store has failed.
func (fs *Table) pauseFor(st *file, err error) {
	if errors.Is(err, step.ErrVerify) {
		return
	}
	if errors.Is(err, step.ErrDamaged) && st.paused <= fs.env.Now {
		st.damage.relapses++
	}
	fs.env.Drop(step.DropStore)
	st.paused = fs.env.Now.Add(blobPause)
	fs.next = min(fs.next, st.paused)
	if errors.Is(err, step.ErrStoreFull) {
		fs.trimCache(0)
		st.refused = true
		fs.reviewSpace(st)
		fs.stopAll(st)
	}
}

// stopAll cancels the runs of a file that are requested.
func (fs *Table) stopAll(st *file) {
	for l := range fs.links.Ready() {
		for _, p := range fs.on(l).pulls {
			if p.root == st.desc.Root {
				fs.stop(l, p)
			}
		}
	}
}

func (fs *Table) leafWritten(st *file, r BlobResult, obs Observer) {
	from, ok := st.writing[r.Leaf]
	delete(st.writing, r.Leaf)
	if r.Err == nil {
		if st.have.Set(r.Leaf) {
			fs.charge(st, r.Leaf)
			st.meter.Note(time.Duration(fs.env.Now), st.storedBytes())
			st.news = true
			st.refused = st.refused && st.paused > fs.env.Now
			fs.next = min(fs.next, fs.env.Now.Add(announceFast))
			fs.finish(st, obs)
		}
		return
	}
	if errors.Is(r.Err, step.ErrNotStored) || errors.Is(r.Err, step.ErrDamaged) { // the store has lost the proof
		fs.restartGroup(st, st.desc.Geometry().GroupOf(r.Leaf))
	}
	if ok {
		fs.writeFailed(st, from, r.Err)
	}
}
