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

// steering holds blobs to the rules that people have set, and tells how they stand.
type steering struct{ *Machine }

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

func (s steering) take(in Input) {
	switch in := in.(type) {
	case Steered:
		e := s.blobs.rules[in.Root]
		e.Rule = in.Change.On(e.Rule)
		s.put(in.Root, e, func(err error) { s.emit(Reply{in.Req, err}) })
	case RestoredRules:
		s.blobs.rules = in.Book
	case Daytime:
		before := s.blobs.minute
		s.blobs.minute = in.Minute
		for _, st := range s.blobs.order {
			if h := s.blobs.rules[st.desc.Root].Rule.Hours; h.Open(before) != h.Open(in.Minute) {
				s.apply(st)
			}
		}
	}
}

// put makes an entry hold at once, and tells when it is on disk.
func (s steering) put(root blob.Root, e steer.Entry, done func(error)) {
	e.Until = s.now.Add(s.lim.Ceiling).secs()
	if err := s.blobs.rules.Put(root, e, s.now.secs(), func(r blob.Root) bool { return s.blobs.byRoot[r] != nil }); err != nil {
		done(err)
		return
	}
	s.commit(done, PutValue{SteeringKey, s.blobs.rules.Bytes()})
	if st := s.blobs.byRoot[root]; st != nil {
		s.apply(st)
	}
}

func (s steering) medium(l *link) steer.Medium {
	switch {
	case l.info.Addr == StickAddr || s.cfg.Blind && !s.cfg.ReadsAll:
		return steer.Stick
	case l.info.Class == cla.LAN:
		return steer.Cable
	}
	return steer.Radio
}

// takes and gives report whether the rule lets leaves come and go over a link.
func (s steering) takes(l *link, st *blobState) bool {
	return s.blobs.rules[st.desc.Root].Rule.Allows(s.medium(l), s.blobs.minute)
}

func (s steering) gives(l *link, st *blobState) bool {
	return s.takes(l, st) && s.blobs.rules[st.desc.Root].Passed.Takes(s.medium(l))
}

// ruled reports whether a blob has a rule. Its bundle is then not held back for its
// readers: a stick must find it.
func (s steering) ruled(d *blob.Descriptor) bool {
	return d != nil && s.blobs.rules[d.Root].Rule != steer.Rule{}
}

func (s steering) cancelled(st *blobState) bool {
	return s.blobs.rules[st.desc.Root].Rule.State == steer.Cancelled && !st.own
}

// apply stops what a rule forbids now, and begins what it allows again.
func (s steering) apply(st *blobState) {
	root := st.desc.Root
	st.meter.Stop()
	for _, slot := range st.refs {
		if s.ruled(&st.desc) && s.direct.bySlot[slot] != nil {
			s.release(slot)
		}
	}
	for _, l := range s.slots {
		if l == nil || !l.ready {
			continue
		}
		l.dirty = true
		held := l.blob.told[root].Held
		if held || l.blob.have[root] != nil || l.blob.subs[root] || l.blob.knows[root] {
			s.tell(l, st)
		}
		for _, p := range l.blob.pulls {
			if p.root == root && !s.takes(l, st) {
				sharing(s).stop(l, p)
			}
		}
		for _, x := range slices.Clone(l.blob.serves) {
			if x.root == root && !s.gives(l, st) {
				s.leafUnsent(l, x.id)
				st.taker(l.peer.id).meter.Stop()
			}
		}
		if held && s.gives(l, st) && st.known() {
			s.tellBlob(l, st)
		}
	}
	switch {
	case s.cancelled(st) && !st.dropped:
		s.clearBlob(st)
		next := newBlobState(st.desc)
		next.refs, next.rivals, next.prec, next.liars, next.dropped = st.refs, st.rivals, st.prec, st.liars, true
		*st = *next
		s.emit(DropBlob{root})
	case !s.cancelled(st) && st.dropped:
		st.dropped = false
		s.emit(OpenBlob{st.desc})
	}
	s.queries.soon(s.Machine) // carriers may be invited again
}

// tell says how a blob is steered, if the neighbour has heard otherwise.
func (s steering) tell(l *link, st *blobState) {
	root := st.desc.Root
	e := s.blobs.rules[root]
	now := said{Way: e.Passed, Held: !s.gives(l, st)}
	if st.own { // a reader's way is the reader's own matter
		now.Way = e.Rule.Way
	}
	if now == l.blob.told[root] {
		return
	}
	l.blob.told[root] = now
	if sharing(s).swarms(l) {
		s.send(l, blobRuleFrame{root, now})
	}
}

func (s steering) receivedRule(l *link, f blobRuleFrame) {
	st := s.blobs.byRoot[f.Root]
	if st == nil {
		return
	}
	if l.blob.said[f.Root] = f.said; f.Held {
		delete(l.blob.have, f.Root)
		s.blobs.next = min(s.blobs.next, s.now.Add(tellLAN))
	}
	if e := s.blobs.rules[f.Root]; e.Passed > f.Way && e.By == nameOf(l) {
		e.Passed = f.Way
		s.put(f.Root, e, func(error) {})
	}
}

// inherit takes over the way of the neighbour that gives the first leaf. Later
// sources have no say: any of them could shut a file in.
func (s steering) inherit(l *link, st *blobState) {
	e := s.blobs.rules[st.desc.Root]
	if way := l.blob.said[st.desc.Root].Way; way > e.Passed && !st.own {
		e.Passed, e.By = way, nameOf(l)
		s.put(st.desc.Root, e, func(error) {})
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

// TransferOf tells how a blob stands in a machine.
func TransferOf(m *Machine, now Time, root blob.Root) Transfer {
	t := Transfer{Rule: m.blobs.rules[root].Rule}
	st := m.blobs.byRoot[root]
	if st == nil {
		return t
	}
	s, at := steering{m}, time.Duration(max(m.now, now))
	before := m.blobs.order[:slices.Index(m.blobs.order, st)]
	t.Sources = s.sources(st)
	t.Coming = Flow{Peer: m.cfg.Self, Bytes: st.here(), Rate: st.meter.Rate(), Moving: len(t.Sources) > 0 && st.meter.Moving(at)}
	for _, other := range before {
		if len(s.sources(other)) > 0 {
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
	for _, l := range m.slots {
		if l != nil && l.ready && l.blob.said[root].Held {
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

func (s steering) sources(st *blobState) (list []identity.NodeID) {
	if st.have == nil || st.have.Full() {
		return nil
	}
	for _, l := range s.slots {
		if l == nil || !l.ready || !sharing(s).takes(l, st) {
			continue
		}
		if there := l.blob.have[st.desc.Root]; there != nil && st.have.NextOnlyIn(there, 0) < there.Len() {
			list = append(list, l.peer.id)
		}
	}
	if id := st.channel.source; s.channels.heard[id] > 0 && s.blobs.onRadio(st) && !slices.Contains(list, id) {
		list = append(list, id)
	}
	return list
}
