package files

import (
	"slices"

	"outrider/mesh/blob"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/swarm"
)

// A pull is a request to a neighbour for a run of leaves within one group.
type pull struct {
	id    uint64
	root  blob.Root
	group int
	next  int
	end   int

	refers  bool // the answer may be BLOBELSE
	stopped bool
}

func (p *pull) bytes() int64 { return int64(p.end-p.next) * blob.LeafSize }

// Request asks a neighbour for leaves until the link's limit is reached.
func (fs *Table) Request(l *link.Link) {
	fs.followMedium(l)
	for fs.pullNext(l) {
	}
	fs.pullSpare(l)
}

// pullNext requests one run: the first leaves of the most urgent file that are missing here,
// present there, and not requested elsewhere. Runs of less urgent files do not count against
// the limit, because the neighbour serves by rank.
func (fs *Table) pullNext(l *link.Link) bool {
	ls := fs.on(l)
	most := legacyUploads
	if l.Supports(frame.FeatureSwarm) {
		most = maxUploads
	}
	if len(ls.pulls) >= most || len(ls.have) == 0 {
		return false
	}
	if fs.LeavesWriting() >= maxWriting {
		return false // resumed by the store's next result; checked first, because the search is costly
	}
	for _, st := range fs.order {
		there := ls.have[st.desc.Root]
		if there == nil || st.have == nil || st.have.Full() {
			continue
		}
		if runs, leaves := fs.pullsBefore(l, st); runs >= most/2 || leaves > l.Prefetch()+ls.arrivals.recent(fs.env.Now) {
			return false
		}
		if !fs.wantedOver(l, st) {
			continue
		}
		p := fs.nextRun(l, st)
		if p == nil {
			continue
		}
		if !st.own && !fs.makeRoom(st, fs.pendingBytes()+p.bytes()) {
			fs.env.Drop(step.DropBlobSpace)
			st.paused = fs.env.Now.Add(blobPause)
			fs.next = min(fs.next, st.paused)
			fs.reviewSpace(st)
			continue
		}
		st.spare = st.spare || !fs.wanted(st)
		st.adopted = st.adopted || l.Info.Addr == StickAddr || fs.links.IsCore(l.Peer.Index)
		fs.beginPull(l, st, p)
		return true
	}
	return false
}

// nextRun returns the leaves of a file to request from a neighbour that has announced some, or nil.
func (fs *Table) nextRun(l *link.Link, st *file) *pull {
	if fs.halted(st, fs.env.Now) || !fs.mayDownload(l, st) || fs.betterSource(l, st) {
		return nil
	}
	there := fs.on(l).have[st.desc.Root]
	first, end := swarm.Run(st.have, there, func(group int) bool {
		_, busy := st.busy[group]
		return busy || there.Full() && fs.redirectedFrom(l, st, group)
	}, func(leaf int) bool {
		_, coming := st.writing[leaf]
		return coming
	})
	if first == end {
		return nil
	}
	return &pull{root: st.desc.Root, group: first / blob.GroupLeaves, next: first, end: end}
}

// halted reports whether a file is not requested for now, because the store would not keep it.
func (fs *Table) halted(st *file, now step.Time) bool {
	return st.paused > now || st.damage.hopeless() || fs.storeShortage(st).Bytes > 0
}

// pullsBefore counts the outstanding requests that the neighbour serves no later than st.
func (fs *Table) pullsBefore(l *link.Link, st *file) (runs, leaves int) {
	for _, p := range fs.on(l).pulls {
		if p.root == st.desc.Root || fs.byRoot[p.root].rank().Compare(st.rank()) <= 0 {
			runs, leaves = runs+1, leaves+p.end-p.next
		}
	}
	return runs, leaves
}

// pendingBytes returns the size of the leaves that are requested or being written.
func (fs *Table) pendingBytes() (n int64) {
	for l := range fs.links.All() {
		for _, p := range fs.on(l).pulls {
			n += int64(p.end - p.next)
		}
	}
	return (n + fs.LeavesWriting()) * blob.LeafSize
}

// LeavesWriting returns the number of leaves that wait for the disk.
func (fs *Table) LeavesWriting() (n int64) {
	for _, st := range fs.order {
		n += int64(len(st.writing))
	}
	return n
}

func (fs *Table) beginPull(l *link.Link, st *file, p *pull) {
	ls := fs.on(l)
	if len(ls.pulls) == 0 {
		ls.moved = fs.env.Now
	}
	fs.links.ExpectReply(l)
	ls.nextID++
	p.id = ls.nextID
	st.busy[p.group] = l.ID
	ls.pulls = append(ls.pulls, p)
	p.refers = fs.acceptsRedirect(l, st, p)
	f := frame.BlobWant{Else: p.refers, Pull: p.id, Root: p.root, First: p.next, Count: p.end - p.next, Proof: !st.proven[p.group]}
	if part := st.parts[p.next]; part != nil {
		f.Offset = part.have
		part.mixed = part.mixed || part.from != l.ID
		fs.env.Count.Resumed++
	}
	l.Send(f)
}

func (fs *Table) endPull(l *link.Link, p *pull) {
	fs.on(l).pulls = slices.DeleteFunc(fs.on(l).pulls, func(q *pull) bool { return q == p })
	if st := fs.byRoot[p.root]; st != nil && st.busy[p.group] == l.ID {
		delete(st.busy, p.group)
	}
	l.Dirty = true
}

func (fs *Table) receivedProof(l *link.Link, f frame.Proof, t step.Token) {
	p := fs.on(l).pull(f.Pull)
	if p == nil || f.Group != p.group {
		fs.env.Free(t)
		fs.env.Drop(step.DropUnexpected)
		return
	}
	st := fs.byRoot[p.root]
	st.proven[p.group], st.proving[p.group] = true, l.Peer
	fs.env.Emit(step.WriteProof{Root: p.root, Group: p.group, Token: t})
}

// receivedLeaf takes a piece of a leaf. Pieces come in order.
func (fs *Table) receivedLeaf(l *link.Link, f frame.Leaf, t step.Token, obs Observer) {
	ls := fs.on(l)
	p := ls.pull(f.Pull)
	if p == nil {
		fs.env.Free(t) // the pull was given up meanwhile
		fs.env.Drop(step.DropUnexpected)
		return
	}
	st := fs.byRoot[p.root]
	part := st.parts[f.Leaf]
	have := 0
	if part != nil {
		have = part.have
	}
	size := st.desc.Geometry().LeafLen(f.Leaf)
	if f.Leaf != p.next || f.Offset != have || f.Offset+len(f.Body) > size || !st.proven[p.group] {
		fs.env.Free(t)
		l.Penalize(step.DropUnexpected)
		fs.skipUnsent(l, st, p, f.Leaf)
		fs.endPull(l, p)
		return
	}
	if len(f.Body) > 0 {
		ls.moved, ls.stalls = fs.env.Now, 0
		ls.activeAt, ls.idle = fs.env.Now, false
	}
	if part == nil {
		part = &leafPart{token: t, from: l.ID}
		st.parts[f.Leaf] = part
		fs.parts++
	} else {
		fs.env.Emit(step.Join{Into: part.token, From: t})
		part.from = l.ID
	}
	part.have += len(f.Body)
	if part.have == size {
		fs.leafComplete(l, st, p, part, obs)
	}
}

// skipUnsent forgets that a neighbour has the leaves that it left out of a run, or all of the
// run if it left out the proof. Earlier releases go on after what they cannot read, and would
// be asked for it without end.
func (fs *Table) skipUnsent(l *link.Link, st *file, p *pull, received int) {
	there, end := fs.on(l).have[p.root], min(received, p.end)
	if !st.proven[p.group] {
		end = p.end
	}
	for leaf := p.next; there != nil && leaf < end; leaf++ {
		there.Clear(leaf)
	}
}

func (fs *Table) leafComplete(l *link.Link, st *file, p *pull, part *leafPart, obs Observer) {
	leaf := p.next
	delete(st.parts, leaf)
	fs.parts--
	fs.on(l).arrivals.add(fs.env.Now)
	if !st.verified() && len(st.writing) == 0 {
		fs.inheritSchedule(l, st, obs)
	}
	st.writing[leaf] = l.Peer
	if part.mixed {
		st.writing[leaf] = nil // nobody to blame
	}
	fs.env.Emit(step.WriteLeaf{Root: p.root, Leaf: leaf, Token: part.token})
	p.next++
	if p.next == p.end {
		fs.endPull(l, p)
	}
}

// receivedBlobEnd ends a run that the neighbour cannot continue.
func (fs *Table) receivedBlobEnd(l *link.Link, f frame.BlobEnd) {
	p := fs.on(l).pull(f.Pull)
	if p == nil {
		return
	}
	if b := fs.on(l).have[p.root]; b != nil && !p.stopped {
		b.Clear(p.next)
	}
	fs.endPull(l, p)
	fs.retryAll()
}

// ExpireRequests cancels stalled downloads for which there is a better source.
func (fs *Table) ExpireRequests() {
	fs.retryAll()
	for l := range fs.links.All() {
		if len(fs.on(l).pulls) == 0 {
			continue
		}
		fs.links.ExpectReply(l)
		if fs.env.Now.Sub(fs.on(l).moved) < l.Timing.Request {
			continue
		}
		fs.on(l).moved = fs.env.Now
		fs.on(l).stalls++
		for _, p := range slices.Clone(fs.on(l).pulls) {
			if fs.betterSource(l, fs.byRoot[p.root]) {
				fs.endPull(l, p)
			}
		}
	}
}

// betterSource reports whether a neighbour with fewer timeouts than l has missing leaves.
func (fs *Table) betterSource(l *link.Link, st *file) bool {
	return fs.on(l).stalls > 0 && fs.links.Any(func(other *link.Link) bool {
		if !other.Ready || fs.on(other).stalls >= fs.on(l).stalls {
			return false
		}
		there := fs.on(other).have[st.desc.Root]
		for i := st.have.NextMissing(0); there != nil && i < st.have.Len(); i = st.have.NextMissing(i + 1) {
			if there.Has(i) {
				return true
			}
		}
		return false
	})
}

// retryAll makes every link look for leaves to request at the end of this step.
func (fs *Table) retryAll() {
	for l := range fs.links.All() {
		if len(fs.on(l).have) > 0 {
			l.Dirty = true
		}
	}
}
