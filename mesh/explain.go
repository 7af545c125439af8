package mesh

import (
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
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
	Peer       identity.NodeID // the neighbour it waits for: WaitSending, WaitPeer, WaitSpace, WaitPeerStore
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
	StateUnknown    = State(index.Free)
	StateWriting    = State(index.Pending)
	StateHeld       = State(index.Held)
	StatePurging    = State(index.Purging)
	StatePurged     = State(index.Purged)
	StateRefused    = State(index.Refused)
	StateSuperseded = State(index.Superseded)
	StateExpired    = State(index.Expired)
)

func (s State) String() string {
	return [...]string{"unknown", "writing", "held", "purging", "purged", "refused", "superseded", "expired"}[s]
}

// A Wait is what a bundle that a node holds waits for.
type Wait uint8

// The waits.
const (
	WaitNothing   Wait = iota // it is not held
	WaitDisk                  // the store is writing it
	WaitContact               // no neighbour is in contact
	WaitSending               // it is being sent to Peer
	WaitPeer                  // it is on its way to Peer: offered, queued, or not yet answered
	WaitReceipt               // every neighbour in contact has it
	WaitReader                // its last replica waits for its reader or for a path to it
	WaitTurn                  // other bundles go first on the links
	WaitOpened                // its readers' nodes have it
	WaitSpace                 // Peer has refused it for want of space
	WaitPeerStore             // Peer has failed to store it
)

func (w Wait) String() string {
	return [...]string{"nothing", "disk", "contact", "sending", "peer", "receipt", "reader", "turn", "opened", "space", "peer-store"}[w]
}

// Explain tells how a bundle stands.
func (m *Machine) Explain(now Time, id bundle.ID) Explanation {
	m.env.Advance(now)
	x := Explanation{ID: id, Why: stateSentences[StateUnknown]}
	slot := m.idx.Find(id)
	if slot == 0 {
		return x
	}
	e := m.idx.Entry(slot)
	x.State, x.Own, x.Consumed = State(e.State), e.Is(index.FlagOwn), e.Is(index.FlagConsumed)
	x.Precedence, x.Served, x.Size = e.Precedence, e.Served(), int(e.Size)
	x.Age = time.Duration(e.Age(m.env.Now)) * time.Second
	x.Left = time.Duration(max(0, e.Left(m.env.Now))) * time.Second
	x.Replicas, x.Budget, x.Back = int(e.Replicas), int(e.Budget), e.Is(index.FlagDirect)
	switch e.State {
	case index.Pending:
		x.Waits = WaitDisk
	case index.Held:
		m.explainWait(&x, slot)
		m.explainRefusal(&x, slot)
	}
	x.Way, x.Why = scopeWord(m.idx.Scope(e)), x.sentence()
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
	for l := range m.links.Ready() {
		links++
		waits, sent, has := m.explainLink(l, slot)
		if waits != WaitNothing {
			x.Waits, x.Peer, x.Sent = waits, l.Peer.ID, sent
			return
		}
		if has {
			have++
		}
	}
	e := m.idx.Entry(slot)
	switch onChannel := m.links.AnyOnChannel(); {
	case onChannel && e.Is(index.FlagOwn) && e.Replicas == 0:
		x.Waits = WaitTurn
	case links == 0 && !onChannel:
		x.Waits = WaitContact
	case have == links:
		x.Waits = WaitReceipt
	case m.idx.Scope(e) == routing.Spray && e.Budget <= 1:
		x.Waits = WaitReader
	default:
		x.Waits = WaitTurn
	}
}

// explainRefusal names a neighbour that could not store a bundle, unless the bundle is on its
// way to another.
func (m *Machine) explainRefusal(x *Explanation, slot uint32) {
	for l := range m.links.Ready() {
		code, refused := m.transfer.Refusal(l, m.idx.Ref(slot))
		toAnother := !x.Peer.IsZero() && x.Peer != l.Peer.ID
		if !refused || toAnother {
			continue
		}
		x.Waits, x.Peer = WaitSpace, l.Peer.ID
		if code == CodeFailed {
			x.Waits = WaitPeerStore
		}
		return
	}
}

// explainDirect names the recipient's node that a direct delivery waits for.
func (m *Machine) explainDirect(x *Explanation, slot uint32) {
	node, ok := m.router.AwaitedNode(slot)
	if !ok {
		x.Waits = WaitOpened
		return
	}
	x.Waits, x.Peer = WaitPeer, node
	if l := m.links.To(node); l != nil {
		if waits, sent, _ := m.explainLink(l, slot); waits == WaitSending {
			x.Waits, x.Sent = waits, sent
		}
	}
}

// explainLink says whether a bundle is on its way over a link, and if not,
// whether the neighbour has it.
func (m *Machine) explainLink(l *link.Link, slot uint32) (waits Wait, sent int, has bool) {
	at := m.idx.Ref(slot)
	sent, left, sending := m.transfer.Sending(l, at)
	switch {
	case left > 0:
		return WaitSending, sent, false
	case sending || m.outbox.Contains(l, at) || m.reconciler.Offered(l, at):
		return WaitPeer, sent, false
	}
	e := m.idx.Entry(slot)
	return WaitNothing, 0, e.Has&l.Bit != 0 || e.Is(index.FlagInSet) && m.reconciler.InSync(l)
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
	LacksDisk, LacksQuota    uint64 // bytes for want of which files wait here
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
	m.env.Advance(now)
	s := Status{
		Time: m.env.Now, Known: m.idx.Len(), Bytes: m.idx.Bytes(), OwnBytes: m.idx.OwnBytes(),
		MaxByte: m.env.Limits.Bytes, MaxRelayed: m.idx.RelayLimit(),
		MaxBlobBytes: m.env.Limits.BlobBytes, Links: len(m.Linked()),
		Partials: m.transfer.NumPartials(), Root: m.idx.CurrentRoot(), Counters: m.env.Count,
	}
	s.Blobs, s.BlobBytes, s.LeafParts = m.files.Usage()
	s.LacksDisk, s.LacksQuota = m.files.TotalShortage()
	s.Put, s.Judging = m.custody.Unverified()
	s.Counters.Dropped = make(map[Reason]uint64, len(m.env.Count.Dropped))
	for r, n := range m.env.Count.Dropped {
		s.Counters.Dropped[r] = n
	}
	for _, e := range m.idx.All() {
		switch e.State {
		case index.Held, index.Purging:
			s.Held++
			s.Queue[min(int(e.Precedence), Precedences-1)].add(e, m.env.Now)
		case index.Purged:
			s.Tombstones++
		case index.Refused:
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
	Rate         uint64 // bytes per second
	Queued       int    // bundles that wait
	InFlight     int    // bytes
	Unanswered   int    // bundles and purge records that were sent
	InSync       bool   // our sets are equal, as far as told
	Sent, Faults int
	Tx, Rx       uint64 // bytes on the link
	Link         LinkID
	RateMeasured bool // Rate comes from traffic that filled the link, rather than from its profile
	OverRadio    bool // the link counts as a radio, by its class or by the rate of its traffic
}

// Neighbours lists the nodes in contact.
func (m *Machine) Neighbours() (list []Neighbour) {
	for l := range m.links.Ready() {
		n := Neighbour{
			Peer: l.Peer.ID, Class: l.Info.Class, Addr: l.Info.Addr, Dialled: l.Info.Dialled, Rate: l.BytesPerSecond(), RateMeasured: l.RateMeasured(),
			InFlight: l.BytesInFlight(), Queued: m.outbox.Len(l), InSync: m.reconciler.InSync(l), Faults: l.FaultCount(), Link: l.ID,
			OverRadio: m.files.OverRadio(l),
		}
		n.Sent, n.Unanswered = m.transfer.Counts(l)
		list = append(list, n)
	}
	for _, id := range m.links.ChannelNeighbours() {
		if m.links.To(id) == nil {
			list = append(list, Neighbour{Peer: id, Class: cla.Radio, OverRadio: true})
		}
	}
	return list
}

// Linked returns the peers of the links that are ready: Neighbours without
// what it takes to say how they stand.
func (m *Machine) Linked() (peers []identity.NodeID) {
	for l := range m.links.Ready() {
		peers = append(peers, l.Peer.ID)
	}
	for _, id := range m.links.ChannelNeighbours() {
		if !slices.Contains(peers, id) {
			peers = append(peers, id)
		}
	}
	return peers
}

// TransferOf describes the progress of a file in a machine.
func TransferOf(m *Machine, now Time, root blob.Root) Transfer { return m.files.Progress(now, root) }

// Precedences is how many there are, from ROUTINE to FLASH.
const Precedences = int(bundle.Flash) + 1

// A QueueLevel is what is held of one precedence.
type QueueLevel struct {
	Bundles int
	Bytes   int64  // of payload
	Oldest  uint32 // age in seconds
}

func (q *QueueLevel) add(e *index.Entry, now Time) {
	q.Bundles++
	q.Bytes += int64(e.Size)
	q.Oldest = max(q.Oldest, e.Age(now))
}
