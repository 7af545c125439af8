package mesh

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/broadcast"
	"outrider/mesh/steer"
	"outrider/mesh/swarm"
)

const (
	maxBlobs     = 4096 // roots known at once; twice as many with those written or read here
	maxSubs      = 256  // roots that one neighbour may subscribe to
	maxServes    = 32   // runs that one neighbour may have requested
	oldServes    = 8    // the limit of a neighbour without FeatureSwarm
	maxLeafParts = 64   // unfinished leaves, all blobs together: 1 MiB
	maxWriting   = 1024 // leaves on their way to disk at which no more are asked for: 16 MiB
	blobPause    = 30 * time.Second
	tellLAN      = 250 * time.Millisecond // between two announcements of new leaves
	tellThin     = 5 * time.Second
	doubtMin     = time.Second     // between two switches to another claimed length; doubles each time
	doubtMax     = 5 * time.Minute // at most
)

// A blobTable tracks the files that stored bundles name, and exchanges their leaves with neighbours.
type blobTable struct {
	env   *env
	links *linkTable
	idx   *index
	tags  *served

	byRoot  map[blob.Root]*blobState
	order   []*blobState // by rank, then arrival
	bySlot  map[uint32]blob.Root
	used    int64 // bytes of leaves that came from neighbours
	parts   int   // partly received leaves
	next    Time
	rules   steer.Book
	minute  int // of the day, in UTC
	perLink [maxLinks]*blobLink
}

// A blobState is the state of a blob that a stored bundle names.
type blobState struct {
	desc     blob.Descriptor
	refs     []uint32 // slots of the bundles that claim this length
	rivals   []rival  // bundles that claim another length
	changed  Time     // when this length was adopted
	doubt    time.Duration
	asking   bool // a neighbour stated another length too soon: ask all again later
	prec     bundle.Precedence
	own      bool // made here: no quota
	have     *blob.Bitmap
	busy     map[int]LinkID // groups being pulled, by whom
	proven   map[int]bool   // groups whose proof is here or on its way to disk
	proving  map[int]*peer  // senders of the proofs that are being written
	writing  map[int]*peer  // senders of the leaves that are being written; nil if there were several
	parts    map[int]*leafPart
	done     bool
	news     bool // leaves arrived since the last announcement
	paused   Time // not pulled before: no space
	bytes    int64
	inviters []host // neighbours that invited this node to carry it

	given       swarm.Given
	referred    map[int]referral // groups for which a neighbour redirected this node
	badSources  []liar
	downloaders []*taker
	meter       swarm.Meter
	channel     onChannel
	dropped     bool // cancelled: nothing of it is kept
}

func (st *blobState) rank() swarm.Rank {
	return swarm.Rank{Precedence: uint8(st.prec), Length: st.desc.Length}
}

// A rival is a bundle that names a known root with another length. A root commits to its
// length, so the first verified leaf decides. Until then the first claim holds, or that of a
// neighbour with leaves. A lying relay can thus delay a file but not block it.
type rival struct {
	slot   uint32
	length uint64
}

// A leafPart is a partly received leaf.
type leafPart struct {
	token Token
	have  int
	from  LinkID
	mixed bool // from more than one source
}

// newBlobTable returns a table without files.
func newBlobTable(e *env, links *linkTable, idx *index, tags *served) *blobTable {
	return &blobTable{
		env: e, links: links, idx: idx, tags: tags,
		byRoot: map[blob.Root]*blobState{}, bySlot: map[uint32]blob.Root{}, next: never, rules: steer.Book{},
	}
}

// retain records that the bundle in a slot names a file.
func (fs *blobTable) retain(slot uint32, d blob.Descriptor) {
	e := fs.idx.entry(slot)
	st := fs.byRoot[d.Root]
	if st != nil && st.desc.Length != d.Length {
		fs.bySlot[slot] = d.Root
		st.rivals = append(st.rivals, rival{slot, d.Length})
		switch {
		case e.is(flagOwn) && !st.own:
			fs.adoptLength(st, d.Length)
		case !st.verified():
			fs.findSources(st)
		}
		return
	}
	if st == nil {
		room := maxBlobs
		if e.is(flagOwn) || fs.tags.watched(e.tag) {
			room *= 2 // others' files do not keep it out
		}
		if len(fs.byRoot) >= room {
			fs.env.drop(DropBlobSpace)
			return
		}
		st = newBlobState(d)
		fs.byRoot[d.Root] = st
		fs.env.emit(OpenBlob{d})
	}
	fs.bySlot[slot] = d.Root
	st.refs = append(st.refs, slot)
	fs.updateRank(st)
	fs.sort()
}

func newBlobState(d blob.Descriptor) *blobState {
	return &blobState{
		desc: d, busy: map[int]LinkID{}, proven: map[int]bool{}, proving: map[int]*peer{}, writing: map[int]*peer{}, parts: map[int]*leafPart{},
		given: swarm.Given{}, referred: map[int]referral{},
	}
}

// claimed returns the length that the bundle in a slot states.
func (st *blobState) claimed(slot uint32) uint64 {
	for _, r := range st.rivals {
		if r.slot == slot {
			return r.length
		}
	}
	return st.desc.Length
}

// verified reports whether a leaf, and with it the length, has been verified.
func (st *blobState) verified() bool { return st.have != nil && st.have.Count() > 0 }

// updateRank takes precedence and ownership from the bundles that claim a blob.
func (fs *blobTable) updateRank(st *blobState) {
	for _, slot := range st.refs {
		e := fs.idx.entry(slot)
		st.own = st.own || e.is(flagOwn)
		st.prec = max(st.prec, e.served())
	}
}

// adoptLength restarts a file with another claimed length. Leaves on disk stay, and the store
// rejects a length that contradicts them.
func (fs *blobTable) adoptLength(st *blobState, length uint64) {
	fs.abort(st)
	next := newBlobState(blob.Descriptor{Root: st.desc.Root, Length: length})
	for _, slot := range st.refs {
		next.rivals = append(next.rivals, rival{slot, st.desc.Length})
	}
	for _, r := range st.rivals {
		if r.length == length {
			next.refs = append(next.refs, r.slot)
		} else {
			next.rivals = append(next.rivals, r)
		}
	}
	next.inviters = st.inviters
	next.changed, next.doubt = fs.env.now, min(max(2*st.doubt, doubtMin), doubtMax)
	*st = *next
	fs.updateRank(st)
	fs.env.emit(OpenBlob{st.desc})
	fs.sort()
}

// contradicted handles a neighbour that has leaves and states another length.
func (fs *blobTable) contradicted(st *blobState, length uint64) {
	if st.verified() || st.have == nil || !slices.ContainsFunc(st.rivals, func(r rival) bool { return r.length == length }) {
		return
	}
	if due := st.changed.Add(st.doubt); fs.env.now < due {
		st.asking = true
		fs.next = min(fs.next, due)
		return
	}
	fs.adoptLength(st, length)
}

// disproved drops the current length, because leaves on disk were verified with another.
func (fs *blobTable) disproved(st *blobState) {
	for _, slot := range st.refs {
		delete(fs.bySlot, slot)
	}
	st.refs = nil
	if len(st.rivals) == 0 {
		fs.remove(st)
		return
	}
	fs.adoptLength(st, st.rivals[0].length)
}

func (fs *blobTable) sort() {
	fs.order = fs.order[:0]
	for _, st := range fs.byRoot { // sorted below
		fs.order = append(fs.order, st)
	}
	slices.SortFunc(fs.order, func(a, b *blobState) int {
		return cmp.Or(a.rank().Compare(b.rank()), cmp.Compare(a.refs[0], b.refs[0]))
	})
}

// release ends a bundle's reference to its file. The leaves are deleted with the last
// reference.
func (fs *blobTable) release(slot uint32) {
	root, ok := fs.bySlot[slot]
	if !ok {
		return
	}
	delete(fs.bySlot, slot)
	st := fs.byRoot[root]
	st.refs = slices.DeleteFunc(st.refs, func(s uint32) bool { return s == slot })
	st.rivals = slices.DeleteFunc(st.rivals, func(r rival) bool { return r.slot == slot })
	switch {
	case len(st.refs) > 0:
	case len(st.rivals) > 0:
		fs.adoptLength(st, st.rivals[0].length)
	default:
		fs.remove(st)
	}
}

func (fs *blobTable) remove(st *blobState) {
	fs.abort(st)
	delete(fs.byRoot, st.desc.Root)
	fs.env.emit(DropBlob{st.desc.Root})
	fs.sort()
}

// abort ends all transfers of a file and releases its quota.
func (fs *blobTable) abort(st *blobState) {
	for _, leaf := range slices.Sorted(maps.Keys(st.parts)) {
		fs.env.free(st.parts[leaf].token)
		fs.parts--
	}
	fs.used -= st.bytes
	for l := range fs.links.all() {
		fs.on(l).forget(st.desc.Root)
	}
}

// findSources asks every neighbour which leaves it has of a wanted file.
func (fs *blobTable) findSources(st *blobState) {
	if !fs.wanted(st) {
		return
	}
	for l := range fs.links.ready() {
		if st.have != nil {
			fs.subscribe(l, st)
		}
	}
}

// opened handles the store's answer to OpenBlob: which leaves are on disk.
func (fs *blobTable) opened(d blob.Descriptor, have *blob.Bitmap, err error, obs fileObserver) {
	st := fs.byRoot[d.Root]
	if st == nil || st.desc != d || st.have != nil {
		return // perhaps the answer to what was believed before
	}
	if st.dropped = fs.cancelled(st); st.dropped {
		return
	}
	if errors.Is(err, ErrVerify) {
		fs.disproved(st)
		return
	}
	if err != nil || have == nil || have.Len() != st.desc.Geometry().Leaves() {
		fs.env.drop(DropStore)
		st.paused = fs.env.now.Add(blobPause)
		fs.next = min(fs.next, st.paused)
		return
	}
	st.have = have
	for i := st.have.Next(0); i < st.have.Len(); i = st.have.Next(i + 1) {
		fs.charge(st, i)
	}
	st.news = true
	fs.finish(st, obs)
	fs.findSources(st)
	for l := range fs.links.ready() {
		if fs.on(l).subs[st.desc.Root] {
			fs.announce(l, st)
		}
	}
}

// charge counts a stored leaf against the quota.
func (fs *blobTable) charge(st *blobState, leaf int) {
	if !st.own {
		n := int64(st.desc.Geometry().LeafLen(leaf))
		st.bytes += n
		fs.used += n
	}
}

// finish reports a file once, when its last leaf is on disk.
func (fs *blobTable) finish(st *blobState, obs fileObserver) {
	if !st.have.Full() || st.done {
		return
	}
	st.done = true
	fs.env.event(BlobComplete{st.desc.Root})
	for _, h := range st.inviters {
		if l := fs.links.get(h.link); l != nil && l.ready && slices.Contains(st.refs, h.slot) {
			obs.FileFetched(l, h.slot)
		}
	}
	st.inviters = nil
	for _, slot := range st.refs {
		obs.FileComplete(slot)
	}
}

// written handles the store's results for proofs and leaves.
func (fs *blobTable) written(results []BlobResult, obs fileObserver) {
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
	for l := range fs.links.ready() {
		l.dirty = true
	}
}

func (fs *blobTable) proofFailed(st *blobState, r BlobResult) {
	st.proven[r.Group] = false
	first, end := st.desc.Geometry().GroupRange(r.Group)
	for leaf := first; leaf < end; leaf++ {
		delete(st.writing, leaf) // they fail for want of the proof, whoever gave them
	}
	if l := fs.links.get(st.busy[r.Group]); l != nil {
		for _, p := range slices.Clone(fs.on(l).pulls) {
			if p.root == r.Root && p.group == r.Group {
				fs.stop(l, p)
				fs.endPull(l, p)
			}
		}
	}
	fs.writeFailed(st, st.proving[r.Group], r.Err)
}

func (fs *blobTable) pauseFor(st *blobState, err error) {
	if errors.Is(err, ErrVerify) {
		return
	}
	fs.env.drop(DropStore)
	st.paused = fs.env.now.Add(blobPause)
	fs.next = min(fs.next, st.paused)
}

func (fs *blobTable) leafWritten(st *blobState, r BlobResult, obs fileObserver) {
	from, ok := st.writing[r.Leaf]
	delete(st.writing, r.Leaf)
	if r.Err == nil {
		if st.have.Set(r.Leaf) {
			fs.charge(st, r.Leaf)
			st.meter.Note(time.Duration(fs.env.now), st.storedBytes())
			st.news = true
			fs.next = min(fs.next, fs.env.now.Add(tellLAN))
			fs.finish(st, obs)
		}
		return
	}
	if ok {
		fs.writeFailed(st, from, r.Err)
	}
}

// wake announces new leaves and ends pauses and redirects, if the timer is due.
func (fs *blobTable) wake() {
	if fs.env.now < fs.next {
		return
	}
	fs.next = never
	for _, st := range fs.order {
		if st.have == nil {
			if st.paused > 0 && fs.env.now >= st.paused {
				st.paused = 0
				fs.env.emit(OpenBlob{st.desc})
			} else if st.paused > 0 {
				fs.next = min(fs.next, st.paused)
			}
			continue
		}
		fs.expireRedirects(st)
		for _, x := range st.badSources {
			if due := x.at.Add(shunFor); due > fs.env.now {
				fs.next = min(fs.next, due)
			}
		}
		if st.paused > fs.env.now {
			fs.next = min(fs.next, st.paused)
		}
		if due := st.changed.Add(st.doubt); st.asking && fs.env.now >= due {
			st.asking = false
			fs.findSources(st)
		} else if st.asking {
			fs.next = min(fs.next, due)
		}
		if st.news {
			st.news = false
			fs.env.event(BlobProgress{Root: st.desc.Root, Have: st.have.Count(), Total: st.have.Len()})
			for l := range fs.links.ready() {
				if fs.on(l).subs[st.desc.Root] {
					fs.on(l).stale[st.desc.Root] = true
				}
			}
		}
		for l := range fs.links.ready() {
			if fs.on(l).stale[st.desc.Root] {
				fs.announceIfDue(l, st)
			}
		}
	}
	for l := range fs.links.ready() {
		l.dirty = true // a pause may be over
	}
}

func (fs *blobTable) announceIfDue(l *link, st *blobState) {
	ls := fs.on(l)
	gap := tellThin
	if l.info.Class == cla.LAN || st.have.Full() {
		gap = tellLAN
	}
	if due := ls.announcedAt.Add(gap); fs.env.now < due && ls.announcedAt > 0 && !st.have.Full() {
		fs.next = min(fs.next, due)
		return
	}
	delete(ls.stale, st.desc.Root)
	ls.announcedAt = fs.env.now
	fs.announce(l, st)
}

// announce sends the bitmap of stored leaves. A complete file ends the subscription.
func (fs *blobTable) announce(l *link, st *blobState) {
	ls := fs.on(l)
	ls.knows[st.desc.Root] = true
	if st.have.Full() {
		delete(ls.subs, st.desc.Root)
	}
	if fs.sendSchedule(l, st); ls.ourSchedule[st.desc.Root].Held {
		return // it is told when the rule allows
	}
	for next := 0; next < st.have.Len(); {
		var stretch []byte
		stretch, next = st.have.AppendStretch(nil, next, maxStretch)
		l.send(blobHaveFrame{Root: st.desc.Root, Length: st.desc.Length, Stretch: stretch})
	}
}

// A fileObserver is told of the changes to files that affect routing. It is an argument of the
// calls that can cause them, and is never stored.
type fileObserver interface {
	// FileFetched reports that a file which the neighbour invited this node to carry is complete.
	FileFetched(l *link, slot uint32)
	// FileComplete reports that all leaves of the bundle in a slot are on disk.
	FileComplete(slot uint32)
	// FileRescheduled reports that another transfer schedule applies to the bundle in a slot.
	FileRescheduled(slot uint32, restricted bool)
	// ScheduleApplied reports that transfers were stopped or resumed accordingly.
	ScheduleApplied()
}

func (fs *blobTable) on(l *link) *blobLink { return fs.perLink[l.slot] }

// linkUp creates the state of a new link.
func (fs *blobTable) linkUp(l *link) {
	fs.perLink[l.slot] = &blobLink{
		have: map[blob.Root]*blob.Bitmap{}, subs: map[blob.Root]bool{}, stale: map[blob.Root]bool{},
		knows: map[blob.Root]bool{}, ourSchedule: map[blob.Root]said{}, theirSchedule: map[blob.Root]said{},
	}
}

// nextAlarm returns when the table's timer is due.
func (fs *blobTable) nextAlarm() Time { return fs.next }

// fetchAll looks for sources of all wanted files.
func (fs *blobTable) fetchAll() {
	for _, st := range fs.order {
		fs.findSources(st)
	}
}

// carry downloads the file in a slot at a neighbour's invitation. It returns false if the
// file is not open or does not fit the quota.
func (fs *blobTable) carry(l *link, slot uint32) bool {
	st := fs.byRoot[fs.bySlot[slot]]
	if st == nil || st.have == nil {
		return false
	}
	if fs.used-st.bytes+int64(min(st.claimed(slot), 1<<40)) > fs.env.limits.BlobBytes {
		fs.env.drop(DropBlobSpace)
		return false
	}
	fetched := fs.wanted(st)
	if h := (host{l.id, slot}); !slices.Contains(st.inviters, h) {
		st.inviters = append(st.inviters, h)
	}
	if !fetched {
		fs.findSources(st)
	}
	return true
}

// expireRequests cancels stalled downloads for which there is a better source.
func (fs *blobTable) expireRequests() {
	fs.retryAll()
	for l := range fs.links.all() {
		if len(fs.on(l).pulls) == 0 {
			continue
		}
		fs.links.expectReply(l)
		if fs.env.now.Sub(fs.on(l).moved) < patience(l.info.Class) {
			continue
		}
		fs.on(l).moved = fs.env.now
		fs.on(l).stalls++
		for _, p := range slices.Clone(fs.on(l).pulls) {
			if fs.betterSource(l, fs.byRoot[p.root]) {
				fs.endPull(l, p)
			}
		}
	}
}

// reschedule changes the transfer schedule of a file, which need not be known yet. The reply
// to req follows when the change is on disk.
func (fs *blobTable) reschedule(req uint64, root blob.Root, change steer.Change, obs fileObserver) {
	e := fs.rules[root]
	e.Rule = change.On(e.Rule)
	fs.saveSchedule(root, e, obs, func(err error) { fs.env.emit(Reply{req, err}) })
}

// restoreSchedules loads the stored schedules, before any link is up.
func (fs *blobTable) restoreSchedules(book steer.Book) { fs.rules = book }

// setDaytime sets the minute of the day in UTC, and applies the schedules that open or close.
func (fs *blobTable) setDaytime(minute int, obs fileObserver) {
	before := fs.minute
	fs.minute = minute
	for _, st := range fs.order {
		if h := fs.rules[st.desc.Root].Rule.Hours; h.Open(before) != h.Open(minute) {
			fs.applySchedule(st, obs)
		}
	}
}

// descriptor returns the file that the bundle in a slot names, or nil.
func (fs *blobTable) descriptor(slot uint32) *blob.Descriptor {
	if st := fs.byRoot[fs.bySlot[slot]]; st != nil {
		return &st.desc
	}
	return nil
}

// downloaded returns how many leaves of the file in a slot came from neighbours, and whether
// the store has opened that file.
func (fs *blobTable) downloaded(slot uint32) (leaves int, open bool) {
	root, ok := fs.bySlot[slot]
	st := fs.byRoot[root]
	switch {
	case !ok || st.have == nil:
		return 0, false
	case st.own:
		return 0, true
	}
	return st.have.Count(), true
}

// uploading reports whether a neighbour waits for leaves of the file in a slot.
func (fs *blobTable) uploading(l *link, slot uint32) bool {
	return slices.ContainsFunc(fs.on(l).uploads, func(s *serve) bool { return s.root == fs.bySlot[slot] })
}

// downloading reports whether this node waits for leaves from a neighbour.
func (fs *blobTable) downloading(l *link) bool { return len(fs.on(l).pulls) > 0 }

// busy reports whether any link has an open request in either direction.
func (fs *blobTable) busy() bool {
	return fs.links.any(func(l *link) bool { return len(fs.on(l).pulls)+len(fs.on(l).uploads) > 0 })
}

// usage returns the number of files, the bytes charged to the quota, and the number of
// partly received leaves.
func (fs *blobTable) usage() (count int, bytes int64, parts int) {
	return len(fs.order), fs.used, fs.parts
}

// missingGroups returns the groups of a file that lack leaves, in order, and whether the
// store has opened that file.
func (fs *blobTable) missingGroups(root blob.Root) (groups []int, open bool) {
	st := fs.byRoot[root]
	if st == nil || st.have == nil {
		return nil, false
	}
	geo := st.desc.Geometry()
	for i := st.have.NextMissing(0); i < st.have.Len(); {
		group := geo.GroupOf(i)
		groups = append(groups, group)
		_, end := geo.GroupRange(group)
		i = st.have.NextMissing(end)
	}
	return groups, true
}

// relay downloads a file for a while, because a neighbour on a channel requested a piece of it.
func (fs *blobTable) relay(key broadcast.Key) {
	_, st := fs.piece(key)
	if st == nil {
		return
	}
	fetched := fs.wanted(st)
	if st.channel.relay = fs.env.now.Add(relayFor); !fetched {
		fs.findSources(st)
	}
}

// relaying reports whether the file in a slot is being downloaded for a neighbour on a channel.
func (fs *blobTable) relaying(slot uint32) bool {
	root, ok := fs.bySlot[slot]
	return ok && fs.env.now < fs.byRoot[root].channel.relay && !fs.complete(slot)
}

// wantsPiece reports whether a piece that is on the air should be received.
func (fs *blobTable) wantsPiece(key broadcast.Key, now Time) bool {
	p, st := fs.piece(key)
	return fs.fetchesByChannel(st, now) && st.lacks(p)
}

// pieceRequested records a node's request, and describes the piece if it is on disk.
func (fs *blobTable) pieceRequested(key broadcast.Key, by identity.NodeID) (broadcast.Item, bool) {
	p, st := fs.piece(key)
	if st == nil || !st.has(p) {
		return broadcast.Item{}, false
	}
	st.downloader(by)
	// Within a precedence the shorter file goes first, as on links.
	rank := 64*uint8(st.prec) + 63 - uint8(min(slices.Index(fs.order, st), 63))
	return broadcast.Item{Key: key, Size: blob.LeafSize, Class: broadcast.File, Queue: broadcast.File, Rank: rank}, true
}

// sendPiece resolves a piece that is about to be broadcast, and reports whether it is on disk.
// It counts as progress for every downloader on the channel.
func (fs *blobTable) sendPiece(key broadcast.Key, now Time) (p piece, ok bool) {
	p, st := fs.piece(key)
	if ok = st != nil && st.has(p); !ok || p.proof {
		return p, ok
	}
	for _, t := range st.downloaders {
		if sent := min(uint64(p.index+1)*blob.LeafSize, st.desc.Length); fs.links.onChannel(t.id) && sent > t.meter.Bytes() {
			t.meter.Note(time.Duration(now), sent)
		}
	}
	return p, true
}

// screenPiece resolves a received piece. It is not ok if the file is unknown or the sender
// is banned, and early if it is a leaf whose proof is missing.
func (fs *blobTable) screenPiece(key broadcast.Key, from identity.NodeID, now Time) (p piece, early, ok bool) {
	p, st := fs.piece(key)
	ok = st != nil && !st.bans(from, now)
	return p, ok && !p.proof && st.lacks(p.proofOf()), ok
}
