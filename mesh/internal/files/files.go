// Package files transfers the contents of files between neighbours. A file is a blob whose
// chunks are the leaves of a Merkle tree. Receivers request them, from several neighbours at
// once, within a quota and a transfer schedule.
package files

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/internal/watch"
	"outrider/mesh/steer"
	"outrider/mesh/swarm"
)

const (
	maxBlobs      = 4096 // roots known at once; twice as many with those written or read here
	maxSubs       = 256  // roots that one neighbour may subscribe to
	maxUploads    = 32   // runs that one neighbour may have requested
	legacyUploads = 8    // the limit of a neighbour without FeatureSwarm
	maxLeafParts  = 64   // unfinished leaves, all blobs together: 1 MiB
	maxWriting    = 1024 // leaves on their way to disk at which no more are asked for: 16 MiB
	blobPause     = 30 * time.Second
	announceFast  = 250 * time.Millisecond // between two announcements of new leaves
	announceSlow  = 5 * time.Second
	doubtMin      = time.Second     // between two switches to another claimed length; doubles each time
	doubtMax      = 5 * time.Minute // at most
)

// A Table tracks the files that stored bundles name, and exchanges their leaves with neighbours.
type Table struct {
	env   *step.Env
	links *link.Table
	idx   *index.Index
	tags  *watch.List

	byRoot  map[blob.Root]*file
	order   []*file // by rank, then arrival
	bySlot  map[uint32]blob.Root
	used    int64 // bytes of leaves that came from neighbours
	parts   int   // partly received leaves
	next    step.Time
	rules   steer.Book
	minute  int    // of the day, in UTC
	space   *Space // of the store; nil until it has refused a leaf, or if it does not measure
	offers  offers
	cache   []cachedFile // oldest first
	perLink [link.Max]*linkState
}

// An Observer is told of the changes to files that affect routing. It is an argument of the
// calls that can cause them, and is never stored.
type Observer interface {
	// FileFetched reports that a file which the neighbour invited this node to carry is complete.
	FileFetched(l *link.Link, slot uint32)
	// FileComplete reports that all leaves of the bundle in a slot are on disk.
	FileComplete(slot uint32)
	// FileAdopted reports, before FileComplete, that the file came from a USB drive or the core.
	FileAdopted(slot uint32)
	// FileRescheduled reports that another transfer schedule applies to the bundle in a slot.
	FileRescheduled(slot uint32, restricted bool)
	// ScheduleApplied reports that transfers were stopped or resumed accordingly.
	ScheduleApplied()
}

// New returns a table without files.
func New(e *step.Env, links *link.Table, idx *index.Index, tags *watch.List) *Table {
	return &Table{
		env: e, links: links, idx: idx, tags: tags,
		byRoot: map[blob.Root]*file{}, bySlot: map[uint32]blob.Root{}, next: step.Never, rules: steer.Book{},
	}
}

// A file is the state of a blob that a stored bundle names.
type file struct {
	desc     blob.Descriptor
	refs     []uint32  // slots of the bundles that claim this length
	rivals   []rival   // bundles that claim another length
	changed  step.Time // when this length was adopted
	doubt    time.Duration
	asking   bool // a neighbour stated another length too soon: ask all again later
	prec     bundle.Precedence
	own      bool // made here: no quota
	have     *blob.Bitmap
	busy     map[int]step.LinkID // groups being pulled, by whom
	proven   map[int]bool        // groups whose proof is here or on its way to disk
	proving  map[int]*link.Peer  // senders of the proofs that are being written
	writing  map[int]*link.Peer  // senders of the leaves that are being written; nil if there were several
	parts    map[int]*leafPart
	done     bool
	news     bool      // leaves arrived since the last announcement
	paused   step.Time // not pulled before: no space
	bytes    int64
	inviters []inviter // neighbours that invited this node to carry it

	given       swarm.Given
	referred    map[int]redirect // groups for which a neighbour redirected this node
	badSources  []badSource
	downloaders []*downloader
	meter       swarm.Meter
	channel     onChannel
	damage      damage
	since       step.Time // when it was opened, or its schedule last changed
	shortage    Shortage  // as last reported
	refused     bool      // the store had no space for it
	dropped     bool      // cancelled: nothing of it is kept
	spare       bool      // fetched without an invitation, so it gives way to other files
	adopted     bool      // fetched from a USB drive or the core, which give no replicas
	shared      bool      // one of its bundles had bundle.FlagShared
}

func (st *file) rank() swarm.Rank {
	return swarm.Rank{Precedence: uint8(st.prec), Length: st.desc.Length}
}

func newFile(d blob.Descriptor) *file {
	return &file{
		desc: d, busy: map[int]step.LinkID{}, proven: map[int]bool{},
		proving: map[int]*link.Peer{}, writing: map[int]*link.Peer{}, parts: map[int]*leafPart{},
		given: swarm.Given{}, referred: map[int]redirect{},
	}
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
	token step.Token
	have  int
	from  step.LinkID
	mixed bool // from more than one source
}

// Retain records that the bundle in a slot names a file.
func (fs *Table) Retain(slot uint32, d blob.Descriptor) {
	e := fs.idx.Entry(slot)
	st := fs.byRoot[d.Root]
	if st != nil && st.desc.Length != d.Length {
		fs.bySlot[slot] = d.Root
		st.rivals = append(st.rivals, rival{slot, d.Length})
		switch {
		case e.Is(index.FlagOwn) && !st.own:
			fs.adoptLength(st, d.Length)
		case !st.verified():
			fs.findSources(st)
		}
		return
	}
	if st == nil {
		room := maxBlobs
		if e.Is(index.FlagOwn) || fs.tags.Watched(e.Tag) {
			room *= 2 // others' files do not keep it out
		}
		if len(fs.byRoot) >= room {
			fs.env.Drop(step.DropBlobSpace)
			return
		}
		fs.uncache(d.Root)
		st = newFile(d)
		fs.byRoot[d.Root] = st
		fs.env.Emit(step.OpenBlob{Blob: d})
	}
	wanted := fs.wanted(st)
	fs.bySlot[slot] = d.Root
	st.refs = append(st.refs, slot)
	fs.updateRank(st)
	fs.place(st)
	if !wanted { // earlier bundles were for others, so no neighbour has been asked
		fs.Fetch(slot)
	}
}

// Retained returns the file that the bundle in a slot names, or nil.
func (fs *Table) Retained(slot uint32) *blob.Descriptor {
	root, ok := fs.bySlot[slot]
	if !ok {
		return nil
	}
	return &blob.Descriptor{Root: root, Length: fs.byRoot[root].claimed(slot)}
}

// claimed returns the length that the bundle in a slot states.
func (st *file) claimed(slot uint32) uint64 {
	for _, r := range st.rivals {
		if r.slot == slot {
			return r.length
		}
	}
	return st.desc.Length
}

// verified reports whether a leaf, and with it the length, has been verified.
func (st *file) verified() bool { return st.have != nil && st.have.Count() > 0 }

// updateRank takes precedence and ownership from the bundles that claim a blob.
func (fs *Table) updateRank(st *file) {
	for _, slot := range st.refs {
		e := fs.idx.Entry(slot)
		st.own = st.own || e.Is(index.FlagOwn)
		st.prec = max(st.prec, e.Served())
		st.shared = st.shared || fs.idx.Flagged(slot, bundle.FlagShared)
	}
}

// adoptLength restarts a file with another claimed length. Leaves on disk stay, and the store
// rejects a length that contradicts them.
func (fs *Table) adoptLength(st *file, length uint64) {
	fs.abort(st)
	next := newFile(blob.Descriptor{Root: st.desc.Root, Length: length})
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
	next.changed, next.doubt = fs.env.Now, min(max(2*st.doubt, doubtMin), doubtMax)
	*st = *next
	fs.updateRank(st)
	fs.env.Emit(step.OpenBlob{Blob: st.desc})
	fs.place(st)
}

// contradicted handles a neighbour that has leaves and states another length.
func (fs *Table) contradicted(st *file, length uint64) {
	if st.verified() || st.have == nil || !slices.ContainsFunc(st.rivals, func(r rival) bool { return r.length == length }) {
		return
	}
	if due := st.changed.Add(st.doubt); fs.env.Now < due {
		st.asking = true
		fs.next = min(fs.next, due)
		return
	}
	fs.adoptLength(st, length)
}

// disproved drops the current length, because leaves on disk were verified with another.
func (fs *Table) disproved(st *file) {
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

// place moves a file to its position in the order.
func (fs *Table) place(st *file) {
	fs.unlist(st)
	at, _ := slices.BinarySearchFunc(fs.order, st, func(a, b *file) int {
		return cmp.Or(a.rank().Compare(b.rank()), cmp.Compare(a.refs[0], b.refs[0]))
	})
	fs.order = slices.Insert(fs.order, at, st)
}

func (fs *Table) unlist(st *file) {
	if i := slices.Index(fs.order, st); i >= 0 {
		fs.order = append(fs.order[:i], fs.order[i+1:]...) // leaves no nil for a loop that is under way
	}
}

// Release ends a bundle's reference to its file. The leaves are deleted with the last reference,
// unless they are cached.
func (fs *Table) Release(slot uint32) {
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
		fs.place(st)
	case len(st.rivals) > 0:
		fs.adoptLength(st, st.rivals[0].length)
	default:
		fs.remove(st)
	}
}

func (fs *Table) remove(st *file) {
	fs.abort(st)
	delete(fs.byRoot, st.desc.Root)
	fs.cacheOrDrop(st)
	fs.unlist(st)
}

// abort ends all transfers of a file and releases its quota.
func (fs *Table) abort(st *file) {
	for _, leaf := range slices.Sorted(maps.Keys(st.parts)) {
		fs.env.Free(st.parts[leaf].token)
		fs.parts--
	}
	fs.used -= st.bytes
	for l := range fs.links.All() {
		for _, x := range slices.Clone(fs.on(l).uploads) {
			if x.root == st.desc.Root {
				fs.AbortUpload(l, x.id) // or the neighbour would wait for its timeout before it asks another
			}
		}
		fs.sendShortage(l, st, Shortage{})
		fs.on(l).forget(st.desc.Root)
	}
}
