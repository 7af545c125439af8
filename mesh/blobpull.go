package mesh

import (
	"maps"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/cla"
	"outrider/mesh/swarm"
)

// blobLink is the file exchange with one neighbour.
type blobLink struct {
	have          map[blob.Root]*blob.Bitmap // leaves that the neighbour has announced
	subs          map[blob.Root]bool         // roots that it has subscribed to
	stale         map[blob.Root]bool         // of these, the ones with unannounced leaves
	knows         map[blob.Root]bool         // roots that were announced to it
	ourSchedule   map[blob.Root]said         // as last sent
	theirSchedule map[blob.Root]said         // as last received
	activeAt      Time                       // when it last gained or sent leaves
	idle          bool                       // a redirect to it has timed out since
	announcedAt   Time
	pulls         []*pull
	moved         Time // when the pulls began or last made progress
	stalls        int  // timeouts since then
	uploads       []*serve
	nextID        uint64
}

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

// An serve is a run of leaves that a neighbour has requested.
type serve struct {
	id     uint64
	root   blob.Root
	leaf   int
	end    int
	offset int
	proof  bool
}

func (b *blobLink) forget(root blob.Root) {
	delete(b.have, root)
	delete(b.stale, root)
	delete(b.knows, root)
	delete(b.ourSchedule, root)
	delete(b.theirSchedule, root)
	b.pulls = slices.DeleteFunc(b.pulls, func(p *pull) bool { return p.root == root })
	b.uploads = slices.DeleteFunc(b.uploads, func(s *serve) bool { return s.root == root })
}

func (b *blobLink) pull(id uint64) *pull {
	for _, p := range b.pulls {
		if p.id == id {
			return p
		}
	}
	return nil
}

// linkReady asks a new neighbour which leaves it has of the incomplete files.
func (fs *blobTable) linkReady(l *link) {
	var f blobAskFrame
	for _, st := range fs.order {
		if st.have == nil || st.have.Full() || !fs.wanted(st) {
			continue
		}
		if f.Roots = append(f.Roots, st.desc.Root); len(f.Roots) == maxRoots {
			l.send(f)
			f.Roots = nil
		}
	}
	if len(f.Roots) > 0 {
		l.send(f)
	}
}

func (fs *blobTable) subscribe(l *link, st *blobState) {
	if !st.have.Full() {
		l.send(blobAskFrame{[]blob.Root{st.desc.Root}})
	}
}

// handle processes a frame of the file exchange, and reports whether it was one.
func (fs *blobTable) handle(l *link, f Frame, t Token, obs fileObserver) bool {
	switch f := f.(type) {
	case blobAskFrame:
		fs.receivedBlobAsk(l, f)
	case blobHaveFrame:
		fs.receivedBlobHave(l, f)
	case blobWantFrame:
		fs.receivedBlobWant(l, f)
	case blobEndFrame:
		fs.receivedBlobEnd(l, f)
	case blobElseFrame:
		fs.receivedElse(l, f)
	case blobStopFrame:
		fs.receivedStop(l, f)
	case blobRuleFrame:
		fs.receivedRule(l, f, obs)
	case proofFrame:
		fs.receivedProof(l, f, t)
	case leafFrame:
		fs.receivedLeaf(l, f, t, obs)
	default:
		return false
	}
	return true
}

// receivedBlobAsk subscribes a neighbour to files, and answers for those that have leaves
// here.
func (fs *blobTable) receivedBlobAsk(l *link, f blobAskFrame) {
	ls := fs.on(l)
	for _, root := range f.Roots {
		if len(ls.subs) >= maxSubs { // what is not carried here makes room
			maps.DeleteFunc(ls.subs, func(r blob.Root, _ bool) bool { return fs.byRoot[r] == nil })
		}
		if len(ls.subs) < maxSubs {
			ls.subs[root] = true
		}
		if st := fs.byRoot[root]; st != nil && st.have != nil && st.have.Count() > 0 {
			delete(ls.ourSchedule, root) // who asks has forgotten
			fs.announce(l, st)
		}
	}
}

func (fs *blobTable) receivedBlobHave(l *link, f blobHaveFrame) {
	ls := fs.on(l)
	st := fs.byRoot[f.Root]
	if st == nil {
		return // not carried here, or no longer
	}
	if st.desc.Length != f.Length {
		fs.contradicted(st, f.Length)
		return
	}
	b := ls.have[f.Root]
	if b == nil {
		b = blob.NewBitmap(st.desc.Geometry().Leaves())
		ls.have[f.Root] = b
	}
	before := b.Count()
	if _, _, err := b.Merge(f.Stretch); err != nil {
		l.penalize(DropMalformed)
		return
	}
	if b.Count() > before {
		ls.activeAt, ls.idle = fs.env.now, false
	}
	if !fs.allowsDownload(l, st) {
		fs.sendSchedule(l, st)
	}
	l.dirty = true
}

// request requests leaves from a neighbour until the link's limit is reached.
func (fs *blobTable) request(l *link) {
	for fs.pullNext(l) {
	}
}

// pullNext requests one run: the first leaves of the most urgent file that are missing here,
// present there, and not requested elsewhere. Runs of less urgent files do not count against
// the limit, because the neighbour serves by rank.
func (fs *blobTable) pullNext(l *link) bool {
	ls := fs.on(l)
	most := oldServes
	if l.supports(featureSwarm) {
		most = maxServes
	}
	if len(ls.pulls) >= most || len(ls.have) == 0 {
		return false
	}
	if fs.leavesWriting() >= maxWriting {
		return false // the store's next answer goes on; asked first, for the search passes all of them
	}
	for _, st := range fs.order {
		there := ls.have[st.desc.Root]
		if there == nil || st.have == nil || st.have.Full() {
			continue
		}
		if runs, leaves := fs.pullsBefore(l, st); l.info.Class == cla.LAN && runs >= most/2 || l.info.Class != cla.LAN && leaves > l.prefetch() {
			return false
		}
		if st.paused > fs.env.now || !fs.wanted(st) || !fs.mayDownload(l, st) || fs.betterSource(l, st) {
			continue
		}
		first, end := swarm.Run(st.have, there, func(group int) bool {
			_, busy := st.busy[group]
			return busy || there.Full() && fs.redirectedFrom(l, st, group)
		}, func(leaf int) bool {
			_, coming := st.writing[leaf]
			return coming
		})
		if first == end {
			continue
		}
		if !st.own && fs.used+fs.pendingBytes()+int64(end-first)*blob.LeafSize > fs.env.limits.BlobBytes {
			fs.env.drop(DropBlobSpace)
			st.paused = fs.env.now.Add(blobPause)
			fs.next = min(fs.next, st.paused)
			continue
		}
		fs.beginPull(l, st, &pull{root: st.desc.Root, group: first / blob.GroupLeaves, next: first, end: end})
		return true
	}
	return false
}

// pullsBefore counts the outstanding requests that the neighbour serves no later than st.
func (fs *blobTable) pullsBefore(l *link, st *blobState) (runs, leaves int) {
	for _, p := range fs.on(l).pulls {
		if p.root == st.desc.Root || fs.byRoot[p.root].rank().Compare(st.rank()) <= 0 {
			runs, leaves = runs+1, leaves+p.end-p.next
		}
	}
	return runs, leaves
}

// pendingBytes returns the size of the leaves that are requested or being written.
func (fs *blobTable) pendingBytes() (n int64) {
	for l := range fs.links.all() {
		for _, p := range fs.on(l).pulls {
			n += int64(p.end - p.next)
		}
	}
	return (n + fs.leavesWriting()) * blob.LeafSize
}

// leavesWriting returns the number of leaves that wait for the disk.
func (fs *blobTable) leavesWriting() (n int64) {
	for _, st := range fs.order {
		n += int64(len(st.writing))
	}
	return n
}

func (fs *blobTable) beginPull(l *link, st *blobState, p *pull) {
	ls := fs.on(l)
	if len(ls.pulls) == 0 {
		ls.moved = fs.env.now
	}
	fs.links.expectReply(l)
	ls.nextID++
	p.id = ls.nextID
	st.busy[p.group] = l.id
	ls.pulls = append(ls.pulls, p)
	p.refers = fs.acceptsRedirect(l, st, p)
	f := blobWantFrame{Else: p.refers, Pull: p.id, Root: p.root, First: p.next, Count: p.end - p.next, Proof: !st.proven[p.group]}
	if part := st.parts[p.next]; part != nil {
		f.Offset = part.have
		part.mixed = part.mixed || part.from != l.id
		fs.env.count.Resumed++
	}
	l.send(f)
}

func (fs *blobTable) endPull(l *link, p *pull) {
	fs.on(l).pulls = slices.DeleteFunc(fs.on(l).pulls, func(q *pull) bool { return q == p })
	if st := fs.byRoot[p.root]; st != nil && st.busy[p.group] == l.id {
		delete(st.busy, p.group)
	}
	l.dirty = true
}

func (fs *blobTable) receivedProof(l *link, f proofFrame, t Token) {
	p := fs.on(l).pull(f.Pull)
	if p == nil || f.Group != p.group {
		fs.env.free(t)
		fs.env.drop(DropUnexpected)
		return
	}
	st := fs.byRoot[p.root]
	st.proven[p.group], st.proving[p.group] = true, l.peer
	fs.env.emit(WriteProof{Root: p.root, Group: p.group, Token: t})
}

// receivedLeaf takes a piece of a leaf. Pieces come in order.
func (fs *blobTable) receivedLeaf(l *link, f leafFrame, t Token, obs fileObserver) {
	ls := fs.on(l)
	p := ls.pull(f.Pull)
	if p == nil {
		fs.env.free(t) // the pull was given up meanwhile
		fs.env.drop(DropUnexpected)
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
		fs.env.free(t)
		l.penalize(DropUnexpected)
		fs.endPull(l, p)
		return
	}
	if len(f.Body) > 0 {
		ls.moved, ls.stalls = fs.env.now, 0
		ls.activeAt, ls.idle = fs.env.now, false
	}
	if part == nil {
		part = &leafPart{token: t, from: l.id}
		st.parts[f.Leaf] = part
		fs.parts++
	} else {
		fs.env.emit(Join{Into: part.token, From: t})
		part.from = l.id
	}
	if part.have += len(f.Body); part.have == size {
		fs.leafComplete(l, st, p, part, obs)
	}
}

func (fs *blobTable) leafComplete(l *link, st *blobState, p *pull, part *leafPart, obs fileObserver) {
	leaf := p.next
	delete(st.parts, leaf)
	fs.parts--
	if !st.verified() && len(st.writing) == 0 {
		fs.inheritSchedule(l, st, obs)
	}
	st.writing[leaf] = l.peer
	if part.mixed {
		st.writing[leaf] = nil // nobody to blame
	}
	fs.env.emit(WriteLeaf{Root: p.root, Leaf: leaf, Token: part.token})
	if p.next++; p.next == p.end {
		fs.endPull(l, p)
	}
}

// receivedBlobEnd ends a run that the neighbour cannot continue.
func (fs *blobTable) receivedBlobEnd(l *link, f blobEndFrame) {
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

// linkDown ends a link's downloads. Partly received leaves are kept, up to maxLeafParts.
func (fs *blobTable) linkDown(l *link) {
	for _, p := range fs.on(l).pulls {
		if st := fs.byRoot[p.root]; st != nil && st.busy[p.group] == l.id {
			delete(st.busy, p.group)
			st.meter.Stop()
		}
	}
	for _, st := range fs.order {
		if t := st.findDownloader(l.peer.id); t != nil {
			t.meter.Stop()
		}
	}
	fs.perLink[l.slot] = nil
	fs.retryAll()
	fs.forgetInviter(l)
	for _, st := range fs.order {
		for _, leaf := range slices.Sorted(maps.Keys(st.parts)) {
			if fs.parts <= maxLeafParts {
				return
			}
			if fs.links.get(st.parts[leaf].from) != nil {
				continue
			}
			fs.env.free(st.parts[leaf].token)
			delete(st.parts, leaf)
			fs.parts--
		}
	}
}

func (fs *blobTable) receivedBlobWant(l *link, f blobWantFrame) {
	ls := fs.on(l)
	st := fs.byRoot[f.Root]
	if st == nil || st.have == nil || f.Count == 0 || f.First+f.Count > st.have.Len() || len(ls.uploads) >= maxServes ||
		st.desc.Geometry().GroupOf(f.First) != st.desc.Geometry().GroupOf(f.First+f.Count-1) {
		l.send(blobEndFrame{f.Pull})
		return
	}
	if was := ls.theirSchedule[f.Root]; was.Held {
		ls.theirSchedule[f.Root] = said{Way: was.Way}
	}
	if !fs.allowsUpload(l, st) {
		fs.sendSchedule(l, st)
		l.send(blobEndFrame{f.Pull})
		return
	}
	if fs.sendRedirect(l, st, f) {
		return
	}
	at := len(ls.uploads)
	for at > 0 && st.rank().Compare(fs.byRoot[ls.uploads[at-1].root].rank()) < 0 {
		at--
	}
	ls.uploads = slices.Insert(ls.uploads, at, &serve{
		id: f.Pull, root: f.Root, leaf: f.First, end: f.First + f.Count, offset: f.Offset, proof: f.Proof,
	})
	l.dirty = true
}

// sendLeaf sends the next proof or piece of a leaf, and reports whether there was one.
func (fs *blobTable) sendLeaf(l *link) bool {
	ls := fs.on(l)
	piece, room := l.leafRoom(fs.env.now)
	for room && len(ls.uploads) > 0 {
		s := ls.uploads[0]
		st := fs.byRoot[s.root]
		if st != nil && s.proof {
			s.proof = false
			geo := st.desc.Geometry()
			group := geo.GroupOf(s.leaf)
			first, end := geo.GroupRange(group)
			head := appendFrame(nil, proofFrame{Pull: s.id, Group: group})
			l.sendCounted(head, LoadProof{Root: s.root, Group: group}, (end-first+16)*blob.HashSize, loadOf{true, s.id})
			return true
		}
		size := 0
		if st != nil && st.have.Has(s.leaf) {
			size = st.desc.Geometry().LeafLen(s.leaf)
		}
		if s.offset >= size {
			fs.abortUpload(l, s.id)
			continue
		}
		end := min(s.offset+piece, size)
		head := appendFrame(nil, leafFrame{Pull: s.id, Leaf: s.leaf, Offset: s.offset})
		l.sendCounted(head, LoadLeaf{Root: s.root, Leaf: s.leaf, Offset: s.offset, End: end}, end-s.offset, loadOf{true, s.id})
		st.downloader(l.peer.id).meter.Note(time.Duration(fs.env.now), uint64(st.desc.Geometry().Offset(s.leaf))+uint64(end))
		if s.offset = end; end == size {
			s.leaf, s.offset = s.leaf+1, 0
		}
		if s.leaf == s.end {
			ls.uploads = ls.uploads[1:]
		}
		return true
	}
	return false
}

// abortUpload ends a run and tells the neighbour.
func (fs *blobTable) abortUpload(l *link, id uint64) {
	fs.on(l).uploads = slices.DeleteFunc(fs.on(l).uploads, func(s *serve) bool { return s.id == id })
	l.send(blobEndFrame{id})
}
