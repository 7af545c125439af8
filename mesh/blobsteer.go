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

// SteeringKey is the store's value with the rules.
const SteeringKey = "mesh/steering"

// StickAddr is the address in the Info of a link to a stick.
const StickAddr = "carry"

// maxTakers is how many neighbours' progress with a blob is followed.
const maxTakers = 16

// The inputs of steering.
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

// put makes an entry hold at once, and tells when it is on disk.
func (fs *blobTable) put(root blob.Root, e steer.Entry, obs fileObserver, done func(error)) {
	e.Until = fs.env.now.Add(fs.env.lim.Ceiling).secs()
	if err := fs.rules.Put(root, e, fs.env.now.secs(), func(r blob.Root) bool { return fs.byRoot[r] != nil }); err != nil {
		done(err)
		return
	}
	fs.idx.commit(done, PutValue{SteeringKey, fs.rules.Bytes()})
	if st := fs.byRoot[root]; st != nil {
		fs.apply(st, obs)
	}
}

func (fs *blobTable) medium(l *link) steer.Medium {
	switch {
	case l.info.Addr == StickAddr || fs.env.cfg.Blind && !fs.env.cfg.ReadsAll:
		return steer.Stick
	case l.info.Class == cla.LAN:
		return steer.Cable
	}
	return steer.Radio
}

// takes and gives report whether the rule lets leaves come and go over a link.
func (fs *blobTable) takes(l *link, st *blobState) bool {
	return fs.rules[st.desc.Root].Rule.Allows(fs.medium(l), fs.minute)
}

func (fs *blobTable) gives(l *link, st *blobState) bool {
	return fs.takes(l, st) && fs.rules[st.desc.Root].Passed.Takes(fs.medium(l))
}

// ruled reports whether a blob has a rule. Its bundle is then not held back for its
// readers: a stick must find it.
func (fs *blobTable) ruled(d *blob.Descriptor) bool {
	return d != nil && fs.rules[d.Root].Rule != steer.Rule{}
}

func (fs *blobTable) cancelled(st *blobState) bool {
	return fs.rules[st.desc.Root].Rule.State == steer.Cancelled && !st.own
}

// apply stops what a rule forbids now, and begins what it allows again.
func (fs *blobTable) apply(st *blobState, obs fileObserver) {
	root := st.desc.Root
	st.meter.Stop()
	for _, slot := range st.refs {
		obs.FileRescheduled(slot, fs.ruled(&st.desc))
	}
	for l := range fs.links.ready() {
		l.dirty = true
		held := fs.on(l).told[root].Held
		if held || fs.on(l).have[root] != nil || fs.on(l).subs[root] || fs.on(l).knows[root] {
			fs.tell(l, st)
		}
		for _, p := range fs.on(l).pulls {
			if p.root == root && !fs.takes(l, st) {
				fs.stop(l, p)
			}
		}
		for _, x := range slices.Clone(fs.on(l).serves) {
			if x.root == root && !fs.gives(l, st) {
				fs.leafUnsent(l, x.id)
				st.taker(l.peer.id).meter.Stop()
			}
		}
		if held && fs.gives(l, st) && st.known() {
			fs.tellBlob(l, st)
		}
	}
	switch {
	case fs.cancelled(st) && !st.dropped:
		fs.clearBlob(st)
		next := newBlobState(st.desc)
		next.refs, next.rivals, next.prec, next.liars, next.dropped = st.refs, st.rivals, st.prec, st.liars, true
		*st = *next
		fs.env.emit(DropBlob{root})
	case !fs.cancelled(st) && st.dropped:
		st.dropped = false
		fs.env.emit(OpenBlob{st.desc})
	}
	obs.ScheduleApplied()
}

// tell says how a blob is steered, if the neighbour has heard otherwise.
func (fs *blobTable) tell(l *link, st *blobState) {
	root := st.desc.Root
	e := fs.rules[root]
	now := said{Way: e.Passed, Held: !fs.gives(l, st)}
	if st.own { // a reader's way is the reader's own matter
		now.Way = e.Rule.Way
	}
	if now == fs.on(l).told[root] {
		return
	}
	fs.on(l).told[root] = now
	if l.supports(featureSwarm) {
		l.send(blobRuleFrame{root, now})
	}
}

func (fs *blobTable) receivedRule(l *link, f blobRuleFrame, obs fileObserver) {
	st := fs.byRoot[f.Root]
	if st == nil {
		return
	}
	if fs.on(l).said[f.Root] = f.said; f.Held {
		delete(fs.on(l).have, f.Root)
		fs.next = min(fs.next, fs.env.now.Add(tellLAN))
	}
	if e := fs.rules[f.Root]; e.Passed > f.Way && e.By == nameOf(l) {
		e.Passed = f.Way
		fs.put(f.Root, e, obs, func(error) {})
	}
}

// inherit takes over the way of the neighbour that gives the first leaf. Later
// sources have no say: any of them could shut a file in.
func (fs *blobTable) inherit(l *link, st *blobState, obs fileObserver) {
	e := fs.rules[st.desc.Root]
	if way := fs.on(l).said[st.desc.Root].Way; way > e.Passed && !st.own {
		e.Passed, e.By = way, nameOf(l)
		fs.put(st.desc.Root, e, obs, func(error) {})
	}
}

// A taker is a neighbour that was given leaves. It asks for them in their order, so
// the last that it got shows how far it is.
type taker struct {
	id    identity.NodeID
	meter swarm.Meter
}

func (st *blobState) takerOf(id identity.NodeID) *taker {
	if i := slices.IndexFunc(st.takers, func(t *taker) bool { return t.id == id }); i >= 0 {
		return st.takers[i]
	}
	return nil
}

func (st *blobState) taker(id identity.NodeID) *taker {
	t := st.takerOf(id)
	if t == nil {
		t = &taker{id: id}
		st.takers = append(st.takers[max(0, len(st.takers)+1-maxTakers):], t)
	}
	return t
}

func (st *blobState) here() uint64 {
	if st.have == nil {
		return 0
	}
	return min(uint64(st.have.Count())*blob.LeafSize, st.desc.Length)
}

// A Transfer says how a blob stands on a node.
type Transfer struct {
	Rule    steer.Rule
	Coming  Flow              // to this node
	Going   []Flow            // to neighbours
	Sources []identity.NodeID // neighbours in contact that have leaves which are missing here
	Holding []identity.NodeID // neighbours in contact whose own rule holds it
	Liars   []identity.NodeID // who gave a false part
}

// A Flow is how far a blob has come to a node.
type Flow struct {
	Peer   identity.NodeID
	Bytes  uint64
	Ahead  uint64 // bytes of other blobs that go first
	Rate   uint64 // bytes a second when it, or one that goes first, moved last; 0 if not known
	Moving bool
}

// progress tells how a blob stands in a machine.
func (fs *blobTable) progress(now Time, root blob.Root) Transfer {
	t := Transfer{Rule: fs.rules[root].Rule}
	st := fs.byRoot[root]
	if st == nil {
		return t
	}
	at := time.Duration(max(fs.env.now, now))
	before := fs.order[:slices.Index(fs.order, st)]
	t.Sources = fs.sources(st)
	t.Coming = Flow{Peer: fs.env.cfg.Self, Bytes: st.here(), Rate: st.meter.Rate(), Moving: len(t.Sources) > 0 && st.meter.Moving(at)}
	for _, other := range before {
		if len(fs.sources(other)) > 0 {
			t.Coming.behind(other.desc.Length-other.here(), &other.meter, at)
		}
	}
	for _, k := range st.takers {
		f := Flow{Peer: k.id, Bytes: k.meter.Bytes(), Rate: k.meter.Rate(), Moving: k.meter.Moving(at) && k.meter.Bytes() < st.desc.Length}
		for _, other := range before {
			if o := other.takerOf(k.id); o != nil && o.meter.Moving(at) {
				f.behind(other.desc.Length-o.meter.Bytes(), &o.meter, at)
			}
		}
		t.Going = append(t.Going, f)
	}
	for l := range fs.links.ready() {
		if fs.on(l).said[root].Held {
			t.Holding = append(t.Holding, l.peer.id)
		}
	}
	for _, x := range st.liars {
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
		if !fs.usable(l, st) {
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
