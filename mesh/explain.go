package mesh

import (
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/routing"
)

// An Explanation says how a bundle stands on this node and what it waits for.
type Explanation struct {
	ID         bundle.ID
	State      State
	Own        bool
	Consumed   bool
	Precedence bundle.Precedence
	Served     bundle.Precedence // ROUTINE if beyond its neighbour's rate
	Size       int
	Age, Left  time.Duration
	Replicas   int  // neighbours that accepted custody
	Budget     int  // replicas this copy may still make
	Back       bool // known to this node and its readers' only
	Waits      Wait
	Peer       identity.NodeID // the neighbour it waits for: WaitSending, WaitPeer
	Sent       int             // of Size, with WaitSending

	// Way is "flood", "spray" or "control"; Why is one English sentence.
	//
	// Deprecated: use State and Waits.
	Way, Why string
}

// A State is how a bundle stands on a node.
type State uint8

// The states.
const (
	StateUnknown    = State(free)
	StateWriting    = State(pending)
	StateHeld       = State(held)
	StatePurging    = State(purging)
	StatePurged     = State(purged)
	StateRefused    = State(refused)
	StateSuperseded = State(superseded)
	StateExpired    = State(expired)
)

func (s State) String() string {
	return [...]string{"unknown", "writing", "held", "purging", "purged", "refused", "superseded", "expired"}[s]
}

// A Wait is what a bundle that a node holds waits for.
type Wait uint8

// The waits.
const (
	WaitNothing Wait = iota // it is not held
	WaitDisk                // the store is writing it
	WaitContact             // no neighbour is in contact
	WaitSending             // it is being sent to Peer
	WaitPeer                // it is on its way to Peer: offered, queued, or not yet answered
	WaitReceipt             // every neighbour in contact has it
	WaitReader              // its last replica waits for its reader or for a path to it
	WaitTurn                // other bundles go first on the links
	WaitOpened              // its readers' nodes have it
)

func (w Wait) String() string {
	return [...]string{"nothing", "disk", "contact", "sending", "peer", "receipt", "reader", "turn", "opened"}[w]
}

// Explain tells how a bundle stands.
func (m *Machine) Explain(now Time, id bundle.ID) Explanation {
	m.env.advance(now)
	x := Explanation{ID: id, Why: stateSentences[StateUnknown]}
	slot := m.idx.find(id)
	if slot == 0 {
		return x
	}
	e := m.idx.entry(slot)
	x.State, x.Own, x.Consumed = State(e.state), e.is(flagOwn), e.is(flagConsumed)
	x.Precedence, x.Served, x.Size = e.precedence, e.served(), int(e.size)
	x.Age = time.Duration(e.age(m.env.now)) * time.Second
	x.Left = time.Duration(max(0, e.left(m.env.now))) * time.Second
	x.Replicas, x.Budget, x.Back = int(e.replicas), int(e.budget), e.is(flagBack)
	switch e.state {
	case pending:
		x.Waits = WaitDisk
	case held:
		m.explainWait(&x, slot)
	}
	x.Way, x.Why = scopeWord(m.idx.scope(e)), x.sentence()
	return x
}

// explainWait says what a held bundle waits for: the first neighbour that is
// about to get it, or why there is none.
func (m *Machine) explainWait(x *Explanation, slot uint32) {
	if x.Back {
		m.explainDirect(x, slot)
		return
	}
	links, have := 0, 0
	for l := range m.links.ready() {
		links++
		waits, sent, has := m.explainLink(l, slot)
		if waits != WaitNothing {
			x.Waits, x.Peer, x.Sent = waits, l.peer.id, sent
			return
		}
		if has {
			have++
		}
	}
	e := m.idx.entry(slot)
	switch onChannel := m.links.anyOnChannel(); {
	case onChannel && e.is(flagOwn) && e.replicas == 0:
		x.Waits = WaitTurn
	case links == 0 && !onChannel:
		x.Waits = WaitContact
	case have == links:
		x.Waits = WaitReceipt
	case m.idx.scope(e) == routing.Spray && e.budget <= 1:
		x.Waits = WaitReader
	default:
		x.Waits = WaitTurn
	}
}

// explainDirect names the recipient's node that a direct delivery waits for.
func (m *Machine) explainDirect(x *Explanation, slot uint32) {
	node, ok := m.router.awaitedNode(slot)
	if !ok {
		x.Waits = WaitOpened
		return
	}
	x.Waits, x.Peer = WaitPeer, node
	if l := m.links.to(node); l != nil {
		if waits, sent, _ := m.explainLink(l, slot); waits == WaitSending {
			x.Waits, x.Sent = waits, sent
		}
	}
}

// explainLink says whether a bundle is on its way over a link, and if not,
// whether the neighbour has it.
func (m *Machine) explainLink(l *link, slot uint32) (waits Wait, sent int, has bool) {
	at := m.idx.ref(slot)
	sent, left, sending := m.transfer.sending(l, at)
	switch {
	case left > 0:
		return WaitSending, sent, false
	case sending || m.outbox.contains(l, at) || m.reconciler.offered(l, at):
		return WaitPeer, sent, false
	}
	e := m.idx.entry(slot)
	return WaitNothing, 0, e.has&l.bit != 0 || e.is(flagInSet) && m.reconciler.inSync(l)
}

// markInSync reports whether the neighbour's sets equal ours, as far as known.
func (rc *reconciler) inSync(l *link) bool {
	return rc.rootsEqual(l) || l.supports(featureGather) && rc.on(l).sentRoot == rc.idx.currentRoot()
}

// A Status sums up the agent.
type Status struct {
	Time                     Time
	AgeUncertain             bool // time switched off was counted as zero
	Known, Held, Tombstones  int
	Wanted                   int // refused for want of space
	Bytes, OwnBytes, MaxByte int64
	MaxRelayed               int64 // of Bytes that are not OwnBytes; mail that is read here may exceed it
	Blobs                    int
	BlobBytes, MaxBlobBytes  int64
	Links                    int
	Put                      int // control objects put off
	Judging                  int // control objects with the judge
	Partials, LeafParts      int // bundles and leaves that have come in part
	Root                     [16]byte
	Counters                 Counters
	Queue                    [Precedences]QueueLevel // of what is held
}

// Status sums up; it scans the index.
func (m *Machine) Status(now Time) Status {
	m.env.advance(now)
	s := Status{
		Time: m.env.now, Known: m.idx.len(), Bytes: m.idx.bytes(), OwnBytes: m.idx.ownBytes(), MaxByte: m.env.limits.Bytes, MaxRelayed: m.idx.relayLimit(),
		MaxBlobBytes: m.env.limits.BlobBytes, Links: len(m.Linked()), Partials: m.transfer.numPartials(), Root: m.idx.currentRoot(), Counters: m.env.count,
	}
	s.Blobs, s.BlobBytes, s.LeafParts = m.files.usage()
	s.Put, s.Judging = m.custody.unverified()
	s.Counters.Dropped = make(map[Reason]uint64, len(m.env.count.Dropped))
	for r, n := range m.env.count.Dropped {
		s.Counters.Dropped[r] = n
	}
	for _, e := range m.idx.all() {
		switch e.state {
		case held, purging:
			s.Held++
			s.Queue[min(int(e.precedence), Precedences-1)].add(e, m.env.now)
		case purged:
			s.Tombstones++
		case refused:
			s.Wanted++
		}
	}
	return s
}

// A Neighbour is a node in contact.
type Neighbour struct {
	Peer         identity.NodeID
	Class        cla.Class
	Addr         string
	Dialled      bool
	Rate         uint64 // bytes per second, measured
	Queued       int    // bundles that wait
	InFlight     int    // bytes
	Unanswered   int    // bundles and purge records that were sent
	InSync       bool   // our sets are equal, as far as told
	Sent, Faults int
	Tx, Rx       uint64 // bytes on the link
	Link         LinkID
}

// Neighbours lists the nodes in contact.
func (m *Machine) Neighbours() (list []Neighbour) {
	for l := range m.links.ready() {
		n := Neighbour{
			Peer: l.peer.id, Class: l.info.Class, Addr: l.info.Addr, Dialled: l.info.Dialled, Rate: l.bytesPerSecond(),
			InFlight: l.bytesInFlight(), Queued: m.outbox.len(l), InSync: m.reconciler.inSync(l), Faults: l.faultCount(), Link: l.id,
		}
		n.Sent, n.Unanswered = m.transfer.counts(l)
		list = append(list, n)
	}
	for _, id := range m.links.channelNeighbours() {
		if m.links.to(id) == nil {
			list = append(list, Neighbour{Peer: id, Class: cla.Radio})
		}
	}
	return list
}

// Linked returns the peers of the links that are ready: Neighbours without
// what it takes to say how they stand.
func (m *Machine) Linked() (peers []identity.NodeID) {
	for l := range m.links.ready() {
		peers = append(peers, l.peer.id)
	}
	for _, id := range m.links.channelNeighbours() {
		if !slices.Contains(peers, id) {
			peers = append(peers, id)
		}
	}
	return peers
}

// TransferOf describes the progress of a file in a machine.
func TransferOf(m *Machine, now Time, root blob.Root) Transfer { return m.files.progress(now, root) }
