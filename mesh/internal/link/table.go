package link

import (
	"iter"
	"maps"
	"slices"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/step"
)

// A Table holds the current links, and the neighbours that this node remembers.
type Table struct {
	env     *step.Env
	byID    map[step.LinkID]*Link
	slots   []*Link // nil where a link has ended
	peers   []*Peer // 0 is this node
	byPeer  map[identity.NodeID]*Peer
	core    uint16                  // on a gateway, the peer that stands for the core; otherwise 0
	heard   map[identity.NodeID]int // on how many shared channels a node is in contact
	overdue step.Time               // when to check for requests that timed out

	density density
}

// NewTable returns a table without links.
func NewTable(e *step.Env) *Table {
	return &Table{
		env: e, byID: map[step.LinkID]*Link{}, peers: []*Peer{{ID: e.Config.Self}}, byPeer: map[identity.NodeID]*Peer{},
		heard: map[identity.NodeID]int{}, overdue: step.Never,
	}
}

// Add registers a new link. If the table is full it hangs up and returns nil.
func (t *Table) Add(id step.LinkID, node identity.NodeID, info cla.Info) *Link {
	slot := slices.Index(t.slots, nil)
	if slot < 0 && len(t.slots) < Max {
		slot = len(t.slots)
		t.slots = append(t.slots, nil)
	}
	p := t.PeerOf(node)
	if slot < 0 || p == nil || t.byID[id] != nil {
		t.env.Emit(step.Hangup{Link: id, Reason: "too many links"})
		return nil
	}
	l := newLink(t.env, id, slot, p, info)
	t.byID[id], t.slots[slot] = l, l
	t.density = density{}
	p.Links++
	if p.Links == 1 {
		p.Together.Turn(t.env.Now.Secs(), true)
	}
	return l
}

// Remove frees the slot of a link that has ended.
func (t *Table) Remove(l *Link) {
	l.Closed, l.Ready = true, false
	delete(t.byID, l.ID)
	t.slots[l.Slot] = nil
	t.density = density{}
	l.Peer.Links--
	if l.Peer.Links == 0 {
		l.Peer.Together.Turn(t.env.Now.Secs(), false)
	}
}

// Get returns a link, or nil if it has ended.
func (t *Table) Get(id step.LinkID) *Link { return t.byID[id] }

// All yields every link in slot order.
func (t *Table) All() iter.Seq[*Link] {
	return func(yield func(*Link) bool) {
		for _, l := range t.slots {
			if l != nil && !yield(l) {
				return
			}
		}
	}
}

// Ready yields the links that are ready, in slot order.
func (t *Table) Ready() iter.Seq[*Link] {
	return func(yield func(*Link) bool) {
		for _, l := range t.slots {
			if l != nil && l.Ready && !yield(l) {
				return
			}
		}
	}
}

// Any reports whether some link satisfies f.
func (t *Table) Any(f func(*Link) bool) bool {
	return slices.ContainsFunc(t.slots, func(l *Link) bool { return l != nil && f(l) })
}

// NumReady returns the number of links that are ready.
func (t *Table) NumReady() (n int) {
	for range t.Ready() {
		n++
	}
	return n
}

// To returns a ready link to a node, or nil.
func (t *Table) To(id identity.NodeID) *Link {
	for l := range t.Ready() {
		if l.Peer.ID == id {
			return l
		}
	}
	return nil
}

// BitsOf returns the bits of all links to a neighbour.
func (t *Table) BitsOf(p *Peer) (bits uint64) {
	for l := range t.All() {
		if l.Peer == p {
			bits |= l.Bit
		}
	}
	return bits
}

// ExpectReply schedules a timeout check for a request sent on l. Bundles and files share the timer.
func (t *Table) ExpectReply(l *Link) {
	t.overdue = min(t.overdue, t.env.Now.Add(l.Timing.Request/4))
}

// NextAlarm returns the time of the next timeout check.
func (t *Table) NextAlarm() step.Time { return t.overdue }

// TimeoutsDue reports whether the timeout check is due, and if so clears the timer.
func (t *Table) TimeoutsDue() bool {
	if t.env.Now < t.overdue {
		return false
	}
	t.overdue = step.Never
	return true
}

// ChannelContact records that a node appeared on a shared channel, or left it.
func (t *Table) ChannelContact(id identity.NodeID, up bool) {
	if up {
		t.heard[id]++
		t.env.Event(step.LinkUp{Peer: id, Class: cla.Radio})
		return
	}
	t.heard[id]--
	if t.heard[id] == 0 {
		delete(t.heard, id)
	}
	t.env.Event(step.LinkDown{Peer: id, Class: cla.Radio})
}

// OnChannel reports whether a node is in contact on a shared channel.
func (t *Table) OnChannel(id identity.NodeID) bool { return t.heard[id] > 0 }

// AnyOnChannel reports whether any node is in contact on a shared channel.
func (t *Table) AnyOnChannel() bool { return len(t.heard) > 0 }

// ChannelNeighbours returns the nodes on shared channels, sorted.
func (t *Table) ChannelNeighbours() []identity.NodeID {
	return slices.SortedFunc(maps.Keys(t.heard), identity.NodeID.Compare)
}
