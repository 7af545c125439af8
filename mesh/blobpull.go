package mesh

import (
	"maps"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/cla"
	"outrider/mesh/swarm"
)

// A blobLink is what a link is used for besides bundles.
type blobLink struct {
	have   map[blob.Root]*blob.Bitmap // leaves the neighbour told to have
	subs   map[blob.Root]bool         // roots it wants to hear about
	stale  map[blob.Root]bool         // of these, with news
	knows  map[blob.Root]bool         // roots it was told about
	told   map[blob.Root]said         // how they are steered here, as it has heard
	said   map[blob.Root]said         // and there
	news   Time                       // when it last got or gave leaves
	idle   bool                       // it was waited for in vain since
	toldAt Time
	pulls  []*pull
	moved  Time // when the pulls last brought something, or began
	stalls int  // how often they have brought nothing for long, since they last did
	serves []*serve
	nextID uint64
}

// A pull is a run of leaves of one group that a neighbour was asked for.
type pull struct {
	id    uint64
	root  blob.Root
	group int
	next  int
	end   int

	refers  bool // the answer may be BLOBELSE
	stopped bool
}

// A serve is a run that a neighbour asked for.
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
	delete(b.told, root)
	delete(b.said, root)
	b.pulls = slices.DeleteFunc(b.pulls, func(p *pull) bool { return p.root == root })
	b.serves = slices.DeleteFunc(b.serves, func(s *serve) bool { return s.root == root })
}

func (b *blobLink) pull(id uint64) *pull {
	for _, p := range b.pulls {
		if p.id == id {
			return p
		}
	}
	return nil
}

// blobUp asks a new neighbour what it has of the blobs that are not complete.
func (fs *blobTable) blobUp(l *link) {
	var f blobAskFrame
	for _, st := range fs.order {
		if st.have == nil || st.have.Full() || !fs.fetches(st) {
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

func (fs *blobTable) askBlob(l *link, st *blobState) {
	if !st.have.Full() {
		l.send(blobAskFrame{[]blob.Root{st.desc.Root}})
	}
}

func (fs *blobTable) receivedBlobs(l *link, f Frame, t Token, obs fileObserver) bool {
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

// receivedBlobAsk answers now if the blob is here, and later when it comes.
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
			delete(ls.told, root) // who asks has forgotten
			fs.tellBlob(l, st)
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
		l.blame(DropMalformed)
		return
	}
	if b.Count() > before {
		ls.news, ls.idle = fs.env.now, false
	}
	if !fs.takes(l, st) {
		fs.tell(l, st)
	}
	l.dirty = true
}

// pullBlobs asks for leaves as long as runs may be begun on the link.
func (fs *blobTable) pullBlobs(l *link) {
	for fs.pullNext(l) {
	}
}

// pullNext asks for one run: of the most urgent blob, the first leaves that
// are missing here, are there, and come from nowhere else. Runs of a blob that goes
// later are in nobody's way: the neighbour serves by rank.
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
		if runs, leaves := fs.pullsBefore(l, st); l.info.Class == cla.LAN && runs >= most/2 || l.info.Class != cla.LAN && leaves > l.lead() {
			return false
		}
		if st.paused > fs.env.now || !fs.fetches(st) || !fs.usable(l, st) || fs.betterSource(l, st) {
			continue
		}
		first, end := swarm.Run(st.have, there, func(group int) bool {
			_, busy := st.busy[group]
			return busy || there.Full() && fs.leftToFellow(l, st, group)
		}, func(leaf int) bool {
			_, coming := st.writing[leaf]
			return coming
		})
		if first == end {
			continue
		}
		if !st.own && fs.used+fs.leavesComing()+int64(end-first)*blob.LeafSize > fs.env.lim.BlobBytes {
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

// pullsBefore counts what a link was asked for that does not go after a blob.
func (fs *blobTable) pullsBefore(l *link, st *blobState) (runs, leaves int) {
	for _, p := range fs.on(l).pulls {
		if p.root == st.desc.Root || fs.byRoot[p.root].rank().Compare(st.rank()) <= 0 {
			runs, leaves = runs+1, leaves+p.end-p.next
		}
	}
	return runs, leaves
}

// leavesComing is the space of leaves that were asked for or are being
// written.
func (fs *blobTable) leavesComing() (n int64) {
	for l := range fs.links.all() {
		for _, p := range fs.on(l).pulls {
			n += int64(p.end - p.next)
		}
	}
	return (n + fs.leavesWriting()) * blob.LeafSize
}

// leavesWriting is how many leaves are on their way to disk.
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
	fs.links.expect(l)
	ls.nextID++
	p.id = ls.nextID
	st.busy[p.group] = l.id
	ls.pulls = append(ls.pulls, p)
	p.refers = fs.mayBeReferred(l, st, p)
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
		l.blame(DropUnexpected)
		fs.endPull(l, p)
		return
	}
	if len(f.Body) > 0 {
		ls.moved, ls.stalls = fs.env.now, 0
		ls.news, ls.idle = fs.env.now, false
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
	if !st.known() && len(st.writing) == 0 {
		fs.inherit(l, st, obs)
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

// receivedBlobEnd gives up a run that the neighbour cannot go on with.
func (fs *blobTable) receivedBlobEnd(l *link, f blobEndFrame) {
	p := fs.on(l).pull(f.Pull)
	if p == nil {
		return
	}
	if b := fs.on(l).have[p.root]; b != nil && !p.stopped {
		b.Clear(p.next)
	}
	fs.endPull(l, p)
	fs.pullAnew()
}

// blobDown keeps the leaves that were begun, as far as there is room.
func (fs *blobTable) blobDown(l *link) {
	for _, p := range fs.on(l).pulls {
		if st := fs.byRoot[p.root]; st != nil && st.busy[p.group] == l.id {
			delete(st.busy, p.group)
			st.meter.Stop()
		}
	}
	for _, st := range fs.order {
		if t := st.takerOf(l.peer.id); t != nil {
			t.meter.Stop()
		}
	}
	fs.perLink[l.slot] = nil
	fs.pullAnew()
	fs.carryDown(l)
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
	if st == nil || st.have == nil || f.Count == 0 || f.First+f.Count > st.have.Len() || len(ls.serves) >= maxServes ||
		st.desc.Geometry().GroupOf(f.First) != st.desc.Geometry().GroupOf(f.First+f.Count-1) {
		l.send(blobEndFrame{f.Pull})
		return
	}
	if was := ls.said[f.Root]; was.Held {
		ls.said[f.Root] = said{Way: was.Way}
	}
	if !fs.gives(l, st) {
		fs.tell(l, st)
		l.send(blobEndFrame{f.Pull})
		return
	}
	if fs.refer(l, st, f) {
		return
	}
	at := len(ls.serves)
	for at > 0 && st.rank().Compare(fs.byRoot[ls.serves[at-1].root].rank()) < 0 {
		at--
	}
	ls.serves = slices.Insert(ls.serves, at, &serve{
		id: f.Pull, root: f.Root, leaf: f.First, end: f.First + f.Count, offset: f.Offset, proof: f.Proof,
	})
	l.dirty = true
}

// sendLeaf sends the next piece of a run; leaves go when nothing else waits.
func (fs *blobTable) sendLeaf(l *link) bool {
	ls := fs.on(l)
	piece, room := l.leafRoom(fs.env.now)
	for room && len(ls.serves) > 0 {
		s := ls.serves[0]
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
			fs.leafUnsent(l, s.id)
			continue
		}
		end := min(s.offset+piece, size)
		head := appendFrame(nil, leafFrame{Pull: s.id, Leaf: s.leaf, Offset: s.offset})
		l.sendCounted(head, LoadLeaf{Root: s.root, Leaf: s.leaf, Offset: s.offset, End: end}, end-s.offset, loadOf{true, s.id})
		st.taker(l.peer.id).meter.Note(time.Duration(fs.env.now), uint64(st.desc.Geometry().Offset(s.leaf))+uint64(end))
		if s.offset = end; end == size {
			s.leaf, s.offset = s.leaf+1, 0
		}
		if s.leaf == s.end {
			ls.serves = ls.serves[1:]
		}
		return true
	}
	return false
}

// leafUnsent gives up a run of which a leaf or the proof is not here.
func (fs *blobTable) leafUnsent(l *link, id uint64) {
	fs.on(l).serves = slices.DeleteFunc(fs.on(l).serves, func(s *serve) bool { return s.id == id })
	l.send(blobEndFrame{id})
}
