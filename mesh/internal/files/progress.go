package files

import (
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/steer"
	"outrider/mesh/swarm"
)

// maxDownloaders is the number of neighbours whose progress is tracked per file.
const maxDownloaders = 16

// A downloader is a neighbour that was sent leaves. It requests them in order, so the last one
// shows its progress.
type downloader struct {
	id    identity.NodeID
	meter swarm.Meter
}

func (st *file) findDownloader(id identity.NodeID) *downloader {
	if i := slices.IndexFunc(st.downloaders, func(t *downloader) bool { return t.id == id }); i >= 0 {
		return st.downloaders[i]
	}
	return nil
}

func (st *file) downloader(id identity.NodeID) *downloader {
	t := st.findDownloader(id)
	if t == nil {
		t = &downloader{id: id}
		st.downloaders = append(st.downloaders[max(0, len(st.downloaders)+1-maxDownloaders):], t)
	}
	return t
}

func (st *file) storedBytes() uint64 {
	if st.have == nil {
		return 0
	}
	return min(uint64(st.have.Count())*blob.LeafSize, st.desc.Length)
}

// A Transfer describes the progress of a file on a node.
type Transfer struct {
	Rule    steer.Rule
	Coming  Flow              // to this node
	Going   []Flow            // to neighbours
	Sources []identity.NodeID // neighbours in contact that have leaves which are missing here
	Holding []identity.NodeID // neighbours in contact whose own schedule pauses it
	Liars   []identity.NodeID // neighbours that sent corrupt data
}

// A Flow is the progress of a file towards one node.
type Flow struct {
	Peer   identity.NodeID
	Bytes  uint64
	Ahead  uint64 // bytes of other blobs that go first
	Rate   uint64 // bytes a second when it, or one that goes first, moved last; 0 if not known
	Moving bool
	Idle   time.Duration // since it, or one that goes first, last moved or was allowed to
}

// Progress describes the transfers of a file.
func (fs *Table) Progress(now step.Time, root blob.Root) Transfer {
	t := Transfer{Rule: fs.rules[root].Rule}
	st := fs.byRoot[root]
	if st == nil {
		return t
	}
	at := time.Duration(max(fs.env.Now, now))
	before := fs.order[:slices.Index(fs.order, st)]
	t.Sources = fs.sources(st)
	t.Coming = Flow{Peer: fs.env.Config.Self, Bytes: st.storedBytes(), Rate: st.meter.Rate(), Moving: len(t.Sources) > 0 &&
		st.meter.Moving(at)}
	t.Coming.Idle = st.idle(&st.meter, at)
	for _, other := range before {
		if len(fs.sources(other)) > 0 {
			t.Coming.behind(other.desc.Length-other.storedBytes(), &other.meter, at)
		}
	}
	for _, k := range st.downloaders {
		f := Flow{Peer: k.id, Bytes: k.meter.Bytes(), Rate: k.meter.Rate(), Moving: k.meter.Moving(at) && k.meter.Bytes() < st.desc.Length}
		f.Idle = st.idle(&k.meter, at)
		for _, other := range before {
			if o := other.findDownloader(k.id); o != nil && o.meter.Moving(at) {
				f.behind(other.desc.Length-o.meter.Bytes(), &o.meter, at)
			}
		}
		t.Going = append(t.Going, f)
	}
	for l := range fs.links.Ready() {
		if fs.on(l).theirSchedule[root].Held {
			t.Holding = append(t.Holding, l.Peer.ID)
		}
	}
	for _, x := range st.badSources {
		t.Liars = append(t.Liars, x.id)
	}
	return t
}

func (f *Flow) behind(bytes uint64, m *swarm.Meter, at time.Duration) {
	f.Ahead += bytes
	if bytes > 0 && m.Moving(at) {
		f.Rate, f.Idle = max(f.Rate, m.Rate()), min(f.Idle, at-m.Last())
	}
}

// idle returns for how long a transfer of the file has made no progress.
func (st *file) idle(m *swarm.Meter, at time.Duration) time.Duration {
	return at - max(m.Last(), time.Duration(st.since))
}

func (fs *Table) sources(st *file) (list []identity.NodeID) {
	if st.have == nil || st.have.Full() {
		return nil
	}
	for l := range fs.links.Ready() {
		if !fs.mayDownload(l, st) {
			continue
		}
		if there := fs.on(l).have[st.desc.Root]; there != nil && st.have.NextOnlyIn(there, 0) < there.Len() {
			list = append(list, l.Peer.ID)
		}
	}
	if id := st.channel.source; fs.links.OnChannel(id) && fs.onRadio(st) && !slices.Contains(list, id) {
		list = append(list, id)
	}
	return list
}

// Complete reports whether a bundle names no file, or one whose leaves are all on disk.
func (fs *Table) Complete(slot uint32) bool {
	if fs.idx.Entry(slot).Kind != uint8(bundle.KindBlob) {
		return true
	}
	st := fs.byRoot[fs.bySlot[slot]]
	return st != nil && st.have != nil && st.have.Full() && slices.Contains(st.refs, slot)
}

// Descriptor returns the file that the bundle in a slot names, or nil.
func (fs *Table) Descriptor(slot uint32) *blob.Descriptor {
	if st := fs.byRoot[fs.bySlot[slot]]; st != nil {
		return &st.desc
	}
	return nil
}

// Downloaded returns how many leaves of the file in a slot came from neighbours, and whether
// the store has opened that file.
func (fs *Table) Downloaded(slot uint32) (leaves int, open bool) {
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

// Uploading reports whether a neighbour waits for leaves of the file in a slot.
func (fs *Table) Uploading(l *link.Link, slot uint32) bool {
	return slices.ContainsFunc(fs.on(l).uploads, func(s *upload) bool { return s.root == fs.bySlot[slot] })
}

// Downloading reports whether this node waits for leaves from a neighbour.
func (fs *Table) Downloading(l *link.Link) bool { return len(fs.on(l).pulls) > 0 }

// Busy reports whether any link has an open request in either direction.
func (fs *Table) Busy() bool {
	return fs.links.Any(func(l *link.Link) bool { return len(fs.on(l).pulls)+len(fs.on(l).uploads) > 0 })
}

// Usage returns the number of files, the bytes charged to the quota, and the number of
// partly received leaves.
func (fs *Table) Usage() (count int, bytes int64, parts int) {
	return len(fs.order), fs.used, fs.parts
}

// MissingGroups returns the groups of a file that lack leaves, in order, and whether the
// store has opened that file.
func (fs *Table) MissingGroups(root blob.Root) (groups []int, open bool) {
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
