package mesh

import (
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/steer"
	"outrider/mesh/swarm"
)

// SteeringKey is the store's key of the transfer schedules.
const SteeringKey = "mesh/steering"

// StickAddr is the address in the Info of a link to a USB drive.
const StickAddr = "carry"

// maxTakers is the number of neighbours whose progress is tracked per file.
const maxTakers = 16

// The inputs that control transfer schedules.
type (
	// Steered changes the rule of a blob, which need not be known yet.
	Steered struct {
		Req    uint64
		Root   blob.Root
		Change steer.Change
	}
	// RestoredRules is what the store has under SteeringKey; it comes before any link.
	RestoredRules struct{ Book steer.Book }
	// Daytime tells the minute of the day in UTC.
	Daytime struct{ Minute int }
)

func (Steered) input()       {}
func (RestoredRules) input() {}
func (Daytime) input()       {}

// saveSchedule applies a schedule immediately, and calls done when it is on disk.
func (fs *blobTable) saveSchedule(root blob.Root, e steer.Entry, obs fileObserver, done func(error)) {
	e.Until = fs.env.now.Add(fs.env.limits.Ceiling).secs()
	if err := fs.rules.Put(root, e, fs.env.now.secs(), func(r blob.Root) bool { return fs.byRoot[r] != nil }); err != nil {
		done(err)
		return
	}
	fs.idx.commit(done, PutValue{SteeringKey, fs.rules.Bytes()})
	if st := fs.byRoot[root]; st != nil {
		fs.applySchedule(st, obs)
	}
}

func (fs *blobTable) medium(l *link) steer.Medium {
	switch {
	case l.info.Addr == StickAddr || fs.env.config.Blind && !fs.env.config.ReadsAll:
		return steer.Stick
	case l.info.Class == cla.LAN:
		return steer.Cable
	}
	return steer.Radio
}

// allowsDownload reports whether the schedule lets leaves arrive over a link.
func (fs *blobTable) allowsDownload(l *link, st *blobState) bool {
	return fs.rules[st.desc.Root].Rule.Allows(fs.medium(l), fs.minute)
}

// allowsUpload reports whether it lets them leave.
func (fs *blobTable) allowsUpload(l *link, st *blobState) bool {
	return fs.allowsDownload(l, st) && fs.rules[st.desc.Root].Passed.Takes(fs.medium(l))
}

// scheduled reports whether a file has a transfer schedule. Its bundle is then not delivered
// directly, since a USB drive must be able to find it.
func (fs *blobTable) scheduled(d *blob.Descriptor) bool {
	return d != nil && fs.rules[d.Root].Rule != steer.Rule{}
}

func (fs *blobTable) cancelled(st *blobState) bool {
	return fs.rules[st.desc.Root].Rule.State == steer.Cancelled && !st.own
}

// applySchedule stops the transfers that the schedule now forbids, and resumes those that it
// allows.
func (fs *blobTable) applySchedule(st *blobState, obs fileObserver) {
	root := st.desc.Root
	st.meter.Stop()
	for _, slot := range st.refs {
		obs.FileRescheduled(slot, fs.scheduled(&st.desc))
	}
	for l := range fs.links.ready() {
		l.dirty = true
		held := fs.on(l).ourSchedule[root].Held
		if held || fs.on(l).have[root] != nil || fs.on(l).subs[root] || fs.on(l).knows[root] {
			fs.sendSchedule(l, st)
		}
		for _, p := range fs.on(l).pulls {
			if p.root == root && !fs.allowsDownload(l, st) {
				fs.stop(l, p)
			}
		}
		for _, x := range slices.Clone(fs.on(l).uploads) {
			if x.root == root && !fs.allowsUpload(l, st) {
				fs.abortUpload(l, x.id)
				st.downloader(l.peer.id).meter.Stop()
			}
		}
		if held && fs.allowsUpload(l, st) && st.verified() {
			fs.announce(l, st)
		}
	}
	switch {
	case fs.cancelled(st) && !st.dropped:
		fs.abort(st)
		next := newBlobState(st.desc)
		next.refs, next.rivals, next.prec, next.badSources, next.dropped = st.refs, st.rivals, st.prec, st.badSources, true
		*st = *next
		fs.env.emit(DropBlob{root})
	case !fs.cancelled(st) && st.dropped:
		st.dropped = false
		fs.env.emit(OpenBlob{st.desc})
	}
	obs.ScheduleApplied()
}

// sendSchedule tells a neighbour a file's schedule if it has changed.
func (fs *blobTable) sendSchedule(l *link, st *blobState) {
	root := st.desc.Root
	e := fs.rules[root]
	now := said{Way: e.Passed, Held: !fs.allowsUpload(l, st)}
	if st.own { // a reader's way is the reader's own matter
		now.Way = e.Rule.Way
	}
	if now == fs.on(l).ourSchedule[root] {
		return
	}
	fs.on(l).ourSchedule[root] = now
	if l.supports(featureSwarm) {
		l.send(blobRuleFrame{root, now})
	}
}

func (fs *blobTable) receivedRule(l *link, f blobRuleFrame, obs fileObserver) {
	st := fs.byRoot[f.Root]
	if st == nil {
		return
	}
	if fs.on(l).theirSchedule[f.Root] = f.said; f.Held {
		delete(fs.on(l).have, f.Root)
		fs.next = min(fs.next, fs.env.now.Add(tellLAN))
	}
	if e := fs.rules[f.Root]; e.Passed > f.Way && e.By == nameOf(l) {
		e.Passed = f.Way
		fs.saveSchedule(f.Root, e, obs, func(error) {})
	}
}

// inheritSchedule adopts the link restriction of the neighbour that sends the first leaf.
// Later sources are ignored, or any of them could block the file.
func (fs *blobTable) inheritSchedule(l *link, st *blobState, obs fileObserver) {
	e := fs.rules[st.desc.Root]
	if way := fs.on(l).theirSchedule[st.desc.Root].Way; way > e.Passed && !st.own {
		e.Passed, e.By = way, nameOf(l)
		fs.saveSchedule(st.desc.Root, e, obs, func(error) {})
	}
}

// A taker is a neighbour that was sent leaves. It requests them in order, so the last one
// shows its progress.
type taker struct {
	id    identity.NodeID
	meter swarm.Meter
}

func (st *blobState) findDownloader(id identity.NodeID) *taker {
	if i := slices.IndexFunc(st.downloaders, func(t *taker) bool { return t.id == id }); i >= 0 {
		return st.downloaders[i]
	}
	return nil
}

func (st *blobState) downloader(id identity.NodeID) *taker {
	t := st.findDownloader(id)
	if t == nil {
		t = &taker{id: id}
		st.downloaders = append(st.downloaders[max(0, len(st.downloaders)+1-maxTakers):], t)
	}
	return t
}

func (st *blobState) storedBytes() uint64 {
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
}

// progress describes the transfers of a file.
func (fs *blobTable) progress(now Time, root blob.Root) Transfer {
	t := Transfer{Rule: fs.rules[root].Rule}
	st := fs.byRoot[root]
	if st == nil {
		return t
	}
	at := time.Duration(max(fs.env.now, now))
	before := fs.order[:slices.Index(fs.order, st)]
	t.Sources = fs.sources(st)
	t.Coming = Flow{Peer: fs.env.config.Self, Bytes: st.storedBytes(), Rate: st.meter.Rate(), Moving: len(t.Sources) > 0 && st.meter.Moving(at)}
	for _, other := range before {
		if len(fs.sources(other)) > 0 {
			t.Coming.behind(other.desc.Length-other.storedBytes(), &other.meter, at)
		}
	}
	for _, k := range st.downloaders {
		f := Flow{Peer: k.id, Bytes: k.meter.Bytes(), Rate: k.meter.Rate(), Moving: k.meter.Moving(at) && k.meter.Bytes() < st.desc.Length}
		for _, other := range before {
			if o := other.findDownloader(k.id); o != nil && o.meter.Moving(at) {
				f.behind(other.desc.Length-o.meter.Bytes(), &o.meter, at)
			}
		}
		t.Going = append(t.Going, f)
	}
	for l := range fs.links.ready() {
		if fs.on(l).theirSchedule[root].Held {
			t.Holding = append(t.Holding, l.peer.id)
		}
	}
	for _, x := range st.badSources {
		t.Liars = append(t.Liars, x.id)
	}
	return t
}

func (f *Flow) behind(bytes uint64, m *swarm.Meter, at time.Duration) {
	if f.Ahead += bytes; bytes > 0 && m.Moving(at) {
		f.Rate = max(f.Rate, m.Rate())
	}
}

func (fs *blobTable) sources(st *blobState) (list []identity.NodeID) {
	if st.have == nil || st.have.Full() {
		return nil
	}
	for l := range fs.links.ready() {
		if !fs.mayDownload(l, st) {
			continue
		}
		if there := fs.on(l).have[st.desc.Root]; there != nil && st.have.NextOnlyIn(there, 0) < there.Len() {
			list = append(list, l.peer.id)
		}
	}
	if id := st.channel.source; fs.links.onChannel(id) && fs.onRadio(st) && !slices.Contains(list, id) {
		list = append(list, id)
	}
	return list
}
