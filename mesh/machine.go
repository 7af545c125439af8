package mesh

import (
	"math/rand/v2"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/reconcile"
)

// Config configures a machine.
type Config struct {
	Self       identity.NodeID
	Salt       reconcile.Salt // identity.NetworkSecret.ReconcileSalt
	Generation uint64         // of the network secret the salt comes from
	Epoch      [8]byte        // the store's
	Opsec      bool           // flood everything, advertise no tag
	Blind      bool           // has no keys to verify control objects with, as on a USB drive or core
	ReadsAll   bool           // asks neighbours for everything; sprayed bundles then cost no replica
	Live       bool           // tells neighbours that the shell takes live packets
	Limits     Limits
	Rand       rand.Source // the only source of randomness
}

// A Machine is the agent's deterministic state machine. It passes each input to the components
// that it concerns, in a fixed order. Its methods are not safe for concurrent use.
type Machine struct {
	// Each of these uses only the ones listed before it.
	env        *env
	links      *linkTable
	idx        *index
	tags       *served
	outbox     *outbox
	files      *blobTable
	router     *router
	custody    *custodian
	transfer   *transfers
	reconciler *reconciler

	alarm    Time   // as last requested from the driver
	heads    []byte // revocation heads for STATE
	channels int    // open shared channels
}

// NewMachine returns a machine without bundles. Give it what the store holds
// (RestoredBundle, RestoredTombstone) and then Started before anything else.
func NewMachine(c Config) *Machine {
	e := newEnv(c)
	links := newLinkTable(e)
	idx := newIndex(e, links)
	tags := newServed(e, links, idx)
	out := newOutbox(e, links, idx, tags)
	fs := newBlobTable(e, links, idx, tags)
	rt := newRouter(e, links, idx, tags, out, fs)
	cu := newCustodian(e, links, idx, tags, out, fs, rt)
	tr := newTransfers(e, links, idx, tags, out, rt, cu)
	rc := newReconciler(e, links, idx, tags, out, rt, cu, tr)
	return &Machine{
		env: e, links: links, idx: idx, tags: tags, outbox: out,
		files: fs, router: rt, custody: cu, transfer: tr, reconciler: rc, alarm: never,
	}
}

// Step takes one input at a time and returns what is to be done. Now must not
// run backwards. The slice is valid until the next Step.
func (m *Machine) Step(now Time, in Input) []Output {
	m.env.advance(now)
	m.router.beginStep()
	salt := m.env.config.Salt
	m.dispatch(in)
	m.flush()
	if m.channels > 0 {
		if update, ok := channelUpdate(m.idx, in, salt != m.env.config.Salt); ok {
			m.env.emit(update)
		}
	}
	return m.env.outputs()
}

// dispatch passes an input to its component. It handles the inputs from links and timers itself.
func (m *Machine) dispatch(in Input) {
	switch in := in.(type) {
	case Received:
		m.received(in)
	case Wake:
		m.wake()
	case PeerUp:
		m.peerUp(in)
	case PeerDown:
		m.peerDown(in)
	case Malformed:
		m.malformed(in)
	case Unsent:
		m.notSent(in)
	case Hauled:
		if l := m.links.get(in.Link); l != nil {
			l.setARQ(in.On)
		}
	case Yield:
		if l := m.links.get(in.Link); l != nil {
			l.limitFiles(in.RateBps)
		}
	case channelsChanged, channelContact, channelBundle, channelPiece, channelDemand, channelCustody:
		m.fromChannel(in)
	case Committed, BlobOpened, BlobsWritten, Damaged, RestoredBundle, RestoredTombstone, RestoredRules, Started:
		m.fromStore(in)
	default:
		m.fromNode(in)
	}
}

// flush ends every step: it sends what the links have room for, and sets the next alarm.
func (m *Machine) flush() {
	m.reconciler.scheduleRoots()
	for l := range m.links.all() {
		if !l.dirty {
			continue
		}
		l.dirty = false
		if l.ready {
			m.files.request(l)
			m.fillWindow(l)
		}
		l.flushAcks(m.idx.backlogged())
	}
	if at := m.nextAlarm(); at < m.alarm {
		m.alarm = at
		m.env.emit(Alarm{At: at})
	}
}

func (m *Machine) nextAlarm() Time {
	at := min(m.links.nextAlarm(), m.files.nextAlarm(), m.router.nextAlarm(), m.custody.nextAlarm(), m.reconciler.nextAlarm())
	for l := range m.links.all() {
		if !l.closed {
			at = min(at, l.nextAlarm(), m.outbox.linkAlarm(l), m.reconciler.linkAlarm(l))
		}
	}
	return at
}

// wake lets each component run the timers that are due.
func (m *Machine) wake() {
	m.alarm = never
	m.custody.wake()
	if m.links.timeoutsDue() {
		m.reconciler.expireRequests()
		m.files.expireRequests()
	}
	if refused := m.custody.dueRetries(); len(refused) > 0 {
		m.reconciler.requestRefused(refused)
	}
	m.reconciler.wake()
	m.router.wake()
	m.files.wake()
	m.router.expireDirect()
	for l := range m.links.all() {
		if !l.closed {
			l.wake()
			m.outbox.wakeLink(l)
			m.reconciler.wakeLink(l)
			l.closeIfStalled()
		}
	}
}

// emit appends an output to the current step.
func (env *env) emit(o Output) { env.out = append(env.out, o) }

// event emits an event for subscribers.
func (env *env) event(e Event) { env.emit(Emit{e}) }

// free returns a payload token to the driver. Token 0 holds nothing.
func (env *env) free(t Token) {
	if t != 0 {
		env.emit(Free{t})
	}
}

// commit emits a store transaction. done is called with its result in a later step.
func (x *index) commit(done func(error), ops ...Op) {
	if loses(ops) {
		x.links.expediteAcks()
	}
	x.commitN++
	x.commits[x.commitN] = done
	x.env.emit(Commit{Commit: x.commitN, Ops: ops})
}

// committed passes the result of a transaction to its callback.
func (x *index) committed(commit uint64, err error) {
	done, ok := x.commits[commit]
	if !ok {
		return
	}
	delete(x.commits, commit)
	if err != nil {
		x.env.count.CommitErrors++
	}
	done(err)
}

// nextSeq assigns an arrival number. Settle must follow when the entry can be offered or has
// failed.
func (x *index) nextSeq() uint64 {
	x.seq++
	x.unsettled = append(x.unsettled, x.seq)
	return x.seq
}

// settle marks an arrival number as finished.
func (x *index) settle(seq uint64) {
	i, ok := slices.BinarySearch(x.unsettled, seq)
	switch {
	case !ok:
	case i == 0: // the usual case, in constant time
		x.unsettled = x.unsettled[1:]
	default:
		x.unsettled = slices.Delete(x.unsettled, i, i+1)
	}
}

// settledSeq returns the arrival number up to which everything can be offered. A neighbour may
// use it as its cursor.
func (x *index) settledSeq() uint64 {
	if len(x.unsettled) > 0 {
		return x.unsettled[0] - 1
	}
	return x.seq
}

// currentRoot returns the hash of all sets. Two nodes with equal roots are in sync.
func (x *index) currentRoot() [16]byte {
	if x.rootStale {
		p := x.prints()
		x.root, x.rootStale = reconcile.Root(p[:]...), false
	}
	return x.root
}

// meta returns the stored form of an entry. For a control object the caller adds Key and
// Number.
func (x *index) meta(slot uint32) Meta {
	e := x.entry(slot)
	meta := Meta{
		Own: e.is(flagOwn), Consumed: e.is(flagConsumed), Urgent: e.is(flagUrgent), Served: e.served(),
		Budget: e.budget, Replicas: e.replicas, Seq: e.seq, Stored: e.stored, Deadline: e.deadline,
	}
	if e.ingress != 0 {
		meta.Ingress = x.links.peer(e.ingress).id
	}
	if e.kind == uint8(bundle.KindBlob) && !x.env.config.Opsec {
		meta.Number = replicasCounted
	}
	return meta
}

// lifetime returns a bundle's lifetime in seconds, capped by the network's ceiling unless it
// is a control object.
func (env *env) lifetime(h bundle.Header) uint32 {
	d := h.Lifetime
	if h.Kind != bundle.KindControl {
		d = min(d, env.limits.Ceiling)
	}
	return uint32(d / time.Second)
}

// kindByte narrows a bundle kind to an entry's Kind field.
func kindByte(k bundle.Kind) uint8 { return uint8(min(k, 255)) }

// newEntry returns an entry for a bundle of the given age, without adding it.
func (x *index) newEntry(id bundle.ID, h bundle.Header, size int, age uint32) entry {
	life, now := x.env.lifetime(h), x.env.now.secs()
	e := entry{
		id: id, tag: h.Tag, precedence: h.Precedence, kind: kindByte(h.Kind), size: uint32(size),
		life: life, stored: now, deadline: now + life - min(age, life),
	}
	e.set(flagArchive, h.Flags&bundle.FlagArchive != 0)
	return e
}

// An env is what all components share during a step: the configuration, the time, and
// the outputs and counters that the step produces. It refers to no component.
type env struct {
	config     Config
	limits     Limits // those of the configuration, with defaults filled in
	generation terms
	now        Time
	count      Counters
	out        []Output
}

// newEnv returns an environment at time zero.
func newEnv(c Config) *env {
	return &env{config: c, limits: c.Limits.withDefaults(), generation: termsOf(c.Generation, c.Salt), count: Counters{Dropped: map[Reason]uint64{}}}
}

// advance moves the time forward. It ignores an earlier time.
func (env *env) advance(now Time) { env.now = max(env.now, now) }

// outputs returns what was emitted since the last call. The next step reuses the slice.
func (env *env) outputs() []Output {
	out := env.out
	env.out = out[:0]
	return out
}

// setGeneration switches to another generation of the network secret.
func (env *env) setGeneration(number uint64, salt reconcile.Salt) {
	env.config.Salt, env.config.Generation, env.generation = salt, number, termsOf(number, salt)
}

// fromStore handles the store's results, and its contents at start.
func (m *Machine) fromStore(in Input) {
	switch in := in.(type) {
	case Committed:
		for _, r := range in.Results {
			m.idx.committed(r.Commit, r.Err)
		}
	case BlobOpened:
		m.files.opened(in.Blob, in.Have, in.Err, m.router)
	case BlobsWritten:
		m.files.written(in.Results, m.router)
	case Damaged:
		if m.custody.damaged(in.ID) {
			m.reconciler.recheckAll()
		}
	case RestoredBundle:
		m.custody.restoreBundle(in.Record)
	case RestoredTombstone:
		m.custody.restoreTombstone(in.Tombstone)
	case RestoredRules:
		m.files.restoreSchedules(in.Book)
	case Started:
		m.custody.started()
	}
}

// fromNode handles requests and notices from the rest of the node.
func (m *Machine) fromNode(in Input) {
	switch in := in.(type) {
	case Submitted:
		m.custody.submit(&arrival{
			head:  transferHead{ID: in.ID, Hop: in.Hop, Header: in.Header, PayloadHash: in.PayloadHash, Size: in.Size, Blob: in.Blob},
			token: in.Token, req: in.Req, options: in.Options, dialled: in.Dialled,
		})
	case PurgeAsked:
		m.custody.purge(in.Req, in.Record)
	case ConsumedAsked:
		m.custody.consume(in.Req, in.IDs)
	case Watched:
		m.watched(in)
	case Judged:
		m.custody.judged(in.Token, in.Verdict)
	case Rejudge:
		m.custody.dependenciesChanged()
	case Reconsider:
		m.reconciler.requestAgain(m.custody.reconsider())
	case SwitchedOff:
		m.custody.applyDowntime(in.Req, in.Off, in.Saved)
	case HeadsChanged:
		m.heads = slices.Clone(in.Heads[:min(len(in.Heads), maxHeads)])
	case GenerationChanged:
		m.reconciler.changeGeneration(in.Generation, in.Salt)
	case Steered:
		m.files.reschedule(in.Req, in.Root, in.Change, m.router)
	case Daytime:
		m.files.setDaytime(in.Minute, m.router)
	case upstreamSet:
		m.router.setUpstream(in.peers)
	case coreSet:
		m.links.setCore(in.peer)
		m.files.fetchAll()
	}
}
