package mesh

import (
	"slices"
	"time"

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
	m.now = max(m.now, now)
	x := Explanation{ID: id, Why: stateSentences[StateUnknown]}
	slot := m.idx.find(id)
	if slot == 0 {
		return x
	}
	e := &m.idx.entries[slot]
	x.State, x.Own, x.Consumed = State(e.state), e.is(flagOwn), e.is(flagConsumed)
	x.Precedence, x.Served, x.Size = e.header, e.served(), int(e.size)
	x.Age = time.Duration(e.age(m.now)) * time.Second
	x.Left = time.Duration(max(0, e.left(m.now))) * time.Second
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
	for _, l := range m.slots {
		if l == nil || !l.ready {
			continue
		}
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
	e := &m.idx.entries[slot]
	switch onChannel := len(m.channels.heard) > 0; {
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

// explainDirect says which reader's node does not have a bundle yet.
func (m *Machine) explainDirect(x *Explanation, slot uint32) {
	x.Waits = WaitOpened
	for _, end := range m.direct.bySlot[slot].ends {
		if end.has {
			continue
		}
		x.Waits, x.Peer = WaitPeer, end.node
		if l := m.linkTo(end.node); l != nil {
			if waits, sent, _ := m.explainLink(l, slot); waits == WaitSending {
				x.Waits, x.Sent = waits, sent
			}
		}
		return
	}
}

// explainLink says whether a bundle is on its way over a link, and if not,
// whether the neighbour has it.
func (m *Machine) explainLink(l *link, slot uint32) (waits Wait, sent int, has bool) {
	at := m.idx.ref(slot)
	for _, o := range l.unacked { // at most one is of this bundle
		if o.at == at && o.next < o.size {
			return WaitSending, o.next, false
		}
		if o.at == at {
			return WaitPeer, o.next, false
		}
	}
	for _, q := range l.queue {
		if slices.ContainsFunc(q, func(r ranked) bool { return r.at == at }) {
			return WaitPeer, 0, false
		}
	}
	for _, refs := range l.offers {
		if slices.Contains(refs, at) {
			return WaitPeer, 0, false
		}
	}
	e := &m.idx.entries[slot]
	return WaitNothing, 0, e.has&l.bit != 0 || e.is(flagInSet) && m.alike(l)
}

// alike reports whether the neighbour's sets are equal to ours, as far as told.
func (m *Machine) alike(l *link) bool {
	return m.level(l) || m.gathers(l) && l.told == m.currentRoot()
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
	m.now = max(m.now, now)
	s := Status{
		Time: m.now, Known: m.idx.len(), Bytes: m.space.total, OwnBytes: m.space.own, MaxByte: m.lim.Bytes, MaxRelayed: m.relayLimit(),
		Blobs: len(m.blobs.order), BlobBytes: m.blobs.used, MaxBlobBytes: m.lim.BlobBytes,
		Links: len(m.Linked()), Put: len(m.later), Judging: len(m.judging), Partials: len(m.partials), LeafParts: m.blobs.parts, Root: m.currentRoot(), Counters: m.count,
	}
	s.Counters.Dropped = make(map[Reason]uint64, len(m.count.Dropped))
	for r, n := range m.count.Dropped {
		s.Counters.Dropped[r] = n
	}
	for _, e := range m.idx.all() {
		switch e.state {
		case held, purging:
			s.Held++
			s.Queue[min(int(e.header), Precedences-1)].add(e, m.now)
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
	for _, l := range m.slots {
		if l == nil || !l.ready {
			continue
		}
		n := Neighbour{
			Peer: l.peer.id, Class: l.info.Class, Addr: l.info.Addr, Dialled: l.info.Dialled, Rate: l.rate,
			InFlight: l.inflight, Unanswered: len(l.unacked), InSync: m.alike(l), Sent: int(l.num), Faults: l.faults, Link: l.id,
		}
		for _, q := range l.queue {
			n.Queued += len(q)
		}
		list = append(list, n)
	}
	for _, id := range m.channels.neighbours() {
		if m.linkTo(id) == nil {
			list = append(list, Neighbour{Peer: id, Class: cla.Radio})
		}
	}
	return list
}

// Linked returns the peers of the links that are ready: Neighbours without
// what it takes to say how they stand.
func (m *Machine) Linked() (peers []identity.NodeID) {
	for _, l := range m.slots {
		if l != nil && l.ready {
			peers = append(peers, l.peer.id)
		}
	}
	for _, id := range m.channels.neighbours() {
		if !slices.Contains(peers, id) {
			peers = append(peers, id)
		}
	}
	return peers
}
