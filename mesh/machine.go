package mesh

import (
	"slices"

	"outrider/mesh/internal/custody"
	"outrider/mesh/internal/files"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/outbox"
	"outrider/mesh/internal/reconciler"
	"outrider/mesh/internal/router"
	"outrider/mesh/internal/step"
	"outrider/mesh/internal/transfer"
	"outrider/mesh/internal/watch"
)

// A Machine is the agent's deterministic state machine. It passes each input to the components
// that it concerns, in a fixed order. Its methods are not safe for concurrent use.
type Machine struct {
	// Each of these uses only the ones listed before it.
	env        *step.Env
	links      *link.Table
	idx        *index.Index
	tags       *watch.List
	outbox     *outbox.Outbox
	files      *files.Table
	router     *router.Router
	custody    *custody.Custodian
	transfer   *transfer.Manager
	reconciler *reconciler.Reconciler

	alarm    Time   // as last requested from the driver
	heads    []byte // revocation heads for STATE
	channels int    // open shared channels
}

// NewMachine returns a machine without bundles. Give it what the store holds
// (RestoredBundle, RestoredTombstone) and then Started before anything else.
func NewMachine(c Config) *Machine {
	e := step.New(c)
	links := link.NewTable(e)
	idx := index.New(e, links)
	tags := watch.New(e, links, idx)
	out := outbox.New(e, links, idx, tags)
	fs := files.New(e, links, idx, tags)
	rt := router.New(e, links, idx, tags, out, fs)
	cu := custody.New(e, links, idx, tags, out, fs, rt)
	tr := transfer.New(e, links, idx, tags, out, rt, cu)
	rc := reconciler.New(e, links, idx, tags, out, rt, cu, tr)
	return &Machine{
		env: e, links: links, idx: idx, tags: tags, outbox: out,
		files: fs, router: rt, custody: cu, transfer: tr, reconciler: rc, alarm: step.Never,
	}
}

// Step takes one input at a time and returns what is to be done. Now must not
// run backwards. The slice is valid until the next Step.
func (m *Machine) Step(now Time, in Input) []Output {
	m.env.Advance(now)
	m.router.BeginStep()
	salt := m.env.Config.Salt
	m.dispatch(in)
	m.flush()
	if m.channels > 0 {
		if update, ok := channelUpdate(m.idx, m.tags, in, salt != m.env.Config.Salt); ok {
			m.env.Emit(update)
		}
	}
	return m.env.Outputs()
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
		if l := m.links.Get(in.Link); l != nil {
			l.SetARQ(in.On)
		}
	case Yield:
		if l := m.links.Get(in.Link); l != nil {
			l.LimitFiles(in.RateBps)
		}
	case channelsChanged, channelContact, channelBundle, channelPiece, channelDemand, channelCustody:
		m.fromChannel(in)
	case Committed, BlobOpened, BlobsWritten, Damaged, leavesLost, spaceMeasured, RestoredBundle, RestoredTombstone, RestoredRules, Started:
		m.fromStore(in)
	default:
		m.fromNode(in)
	}
}

// fromStore handles the store's results, and its contents at start.
func (m *Machine) fromStore(in Input) {
	switch in := in.(type) {
	case Committed:
		for _, r := range in.Results {
			m.idx.Committed(r.Commit, r.Err)
		}
	case BlobOpened:
		m.files.Opened(in.Blob, in.Have, in.Err, m.router)
	case BlobsWritten:
		m.files.Written(in.Results, m.router)
	case leavesLost:
		m.files.Unreadable(in.root, in.first, in.end)
	case spaceMeasured:
		m.files.SetSpace(in.space)
	case Damaged:
		if m.custody.Damaged(in.ID) {
			m.reconciler.RecheckAll()
		}
	case RestoredBundle:
		m.custody.RestoreBundle(in.Record)
	case RestoredTombstone:
		m.custody.RestoreTombstone(in.Tombstone)
	case RestoredRules:
		m.files.RestoreSchedules(in.Book)
	case Started:
		m.custody.Started()
		m.router.ScheduleChecks()
	}
}

// fromNode handles requests and notices from the rest of the node.
func (m *Machine) fromNode(in Input) {
	switch in := in.(type) {
	case Submitted:
		m.custody.Submit(&custody.Arrival{
			Head:  frame.Head{ID: in.ID, Hop: in.Hop, Header: in.Header, PayloadHash: in.PayloadHash, Size: in.Size, Blob: in.Blob},
			Token: in.Token, Req: in.Req, Options: in.Options, Dialled: in.Dialled,
		})
	case PurgeAsked:
		m.custody.Purge(in.Req, in.Record)
	case ConsumedAsked:
		m.custody.Consume(in.Req, in.IDs)
	case Watched:
		m.watched(in)
	case Judged:
		m.custody.Judged(in.Token, in.Verdict)
	case Rejudge:
		m.custody.DependenciesChanged()
	case Reconsider:
		m.reconciler.RequestAgain(m.custody.Reconsider())
	case SwitchedOff:
		m.custody.ApplyDowntime(in.Req, in.Off, in.Saved)
	case HeadsChanged:
		m.heads = slices.Clone(in.Heads[:min(len(in.Heads), frame.MaxHeads)])
	case GenerationChanged:
		m.reconciler.ChangeGeneration(in.Generation, in.Salt)
	case Steered:
		m.files.Reschedule(in.Req, in.Root, in.Change, m.router)
	case earlyWritten:
		m.files.ExtendEarly(in.link, in.leaves)
	case Daytime:
		m.files.SetDaytime(in.Minute, m.router)
	case upstreamSet:
		m.router.SetUpstream(in.peers)
	case coreSet:
		m.links.SetCore(in.peer)
		m.files.FetchAll()
		m.router.ScheduleChecks()
	case pingAsked:
		if l := m.links.To(in.peer); l != nil {
			m.reconciler.Ping(l)
		}
	case RecheckAsked:
		m.forceRecheck(in.IDs)
	}
}

// watched changes the tags that are delivered here, and delivers what waited for them.
func (m *Machine) watched(in Watched) {
	if in.Archive {
		m.tags.AddArchive(in.Add)
		m.custody.DeliverKept()
		return
	}
	first := m.tags.Update(in.Add, in.Remove, in.Quiet)
	m.custody.DeliverTags(in.Add, first)
	if !in.Quiet && !m.env.Config.Opsec {
		m.tags.Advertise()
	}
}

// flush ends every step: it sends what the links have room for, and sets the next alarm.
func (m *Machine) flush() {
	m.reconciler.ScheduleRoots()
	for l := range m.links.All() {
		if !l.Dirty {
			continue
		}
		l.Dirty = false
		if l.Ready {
			m.files.Request(l)
			m.fillWindow(l)
		}
		l.FlushAcks(m.idx.Backlogged())
	}
	if at := m.nextAlarm(); at < m.alarm {
		m.alarm = at
		m.env.Emit(Alarm{At: at})
	}
}

func (m *Machine) nextAlarm() Time {
	at := min(m.links.NextAlarm(), m.files.NextAlarm(), m.router.NextAlarm(), m.custody.NextAlarm(), m.reconciler.NextAlarm())
	for l := range m.links.All() {
		if !l.Closed {
			at = min(at, l.NextAlarm(), m.outbox.LinkAlarm(l), m.reconciler.LinkAlarm(l))
		}
	}
	return at
}

// wake lets each component run the timers that are due.
func (m *Machine) wake() {
	m.alarm = step.Never
	m.custody.Wake()
	if m.links.TimeoutsDue() {
		m.reconciler.ExpireRequests()
		m.files.ExpireRequests()
	}
	if refused := m.custody.DueRetries(); len(refused) > 0 {
		m.reconciler.RequestRefused(refused)
	}
	m.reconciler.Wake()
	m.router.Wake()
	m.files.Wake()
	m.router.ExpireDirect()
	m.recheck(Recheck{Cause: RecheckDue, Bundles: m.router.DueChecks()})
	for l := range m.links.All() {
		if !l.Closed {
			l.Wake()
			m.outbox.WakeLink(l)
			m.reconciler.WakeLink(l)
			l.CloseIfStalled()
		}
	}
}
