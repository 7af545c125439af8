package cascade

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"outrider/mesh/identity"
)

// Config is what a bus is made of.
type Config struct {
	Self identity.NodeID
	Log  *slog.Logger // may be nil
}

// A Bus is one node's part in all topics.
type Bus struct {
	self    identity.NodeID
	members []*Member
	wires   map[*Bus]Way
}

var world sync.Mutex

// New makes a bus without links.
func New(c Config) *Bus { return &Bus{self: c.Self, wires: map[*Bus]Way{}} }

// Self is the node's id.
func (b *Bus) Self() identity.NodeID { return b.self }

// Run waits until ctx ends, and then leaves all topics.
func (b *Bus) Run(ctx context.Context) error {
	<-ctx.Done()
	world.Lock()
	all := slices.Clone(b.members)
	world.Unlock()
	for _, m := range all {
		m.Leave()
	}
	return nil
}

// Wire joins two buses of one process, or with a rate of 0 parts them.
func Wire(a, b *Bus, rate int, rtt time.Duration) {
	world.Lock()
	defer world.Unlock()
	a.wires[b], b.wires[a] = Way{Rate: rate, RTT: rtt}, Way{Rate: rate, RTT: rtt}
	if rate == 0 {
		delete(a.wires, b)
		delete(b.wires, a)
	}
	a.changed()
	b.changed()
}

func (b *Bus) ways() map[*Bus]Way {
	seen := map[*Bus]Way{b: {Rate: 1 << 30}}
	for next := []*Bus{b}; len(next) > 0; next = next[1:] {
		at := seen[next[0]]
		for to, w := range next[0].wires {
			if _, ok := seen[to]; !ok {
				seen[to] = Way{to.self, at.Hops + 1, min(at.Rate, w.Rate), at.RTT + w.RTT}
				next = append(next, to)
			}
		}
	}
	return seen
}

func (b *Bus) changed() {
	for at := range b.ways() {
		for _, m := range at.members {
			if now := m.reach(); !slices.Equal(now, m.told) && m.h.Reach != nil {
				m.told = now
				m.post(func() { m.h.Reach(now) })
			}
		}
	}
}

// A Member is a node's membership of a topic.
type Member struct {
	bus   *Bus
	topic Topic
	h     Handler
	todo  chan func()
	told  []Way
	wants map[stream]bool
	seq   map[stream]uint16
	left  bool
}

type stream struct {
	node   identity.NodeID
	class  Class
	number uint32
}

// Join enters a topic. All nodes of the network are told, so join only while
// somebody listens. Several parts of a node may join one topic.
func (b *Bus) Join(t Topic, h Handler) (*Member, error) {
	world.Lock()
	defer world.Unlock()
	m := &Member{bus: b, topic: t, h: h, todo: make(chan func(), 1024), wants: map[stream]bool{}, seq: map[stream]uint16{}}
	b.members = append(b.members, m)
	go func() {
		for f := range m.todo {
			f()
		}
	}()
	b.changed()
	return m, nil
}

func (m *Member) post(f func()) {
	select {
	case m.todo <- f:
	default:
	}
}

// Leave ends the membership. A call of the handler may still be under way.
func (m *Member) Leave() {
	world.Lock()
	defer world.Unlock()
	if !m.left {
		m.left = true
		m.bus.members = slices.DeleteFunc(m.bus.members, func(o *Member) bool { return o == m })
		close(m.todo)
		m.bus.changed()
	}
}

// Send sends a frame, and never waits.
func (m *Member) Send(f Frame) error {
	world.Lock()
	defer world.Unlock()
	switch {
	case m.left:
		return ErrLeft
	case f.Class > VideoHigh:
		return ErrClass
	case len(f.Data) == 0 || len(f.Data) > MaxControl || f.Class != Control && len(f.Data) > MaxMedia:
		return ErrSize
	}
	m.seq[stream{f.To, f.Class, f.Stream}]++
	f.Origin, f.Seq, f.Data = m.bus.self, m.seq[stream{f.To, f.Class, f.Stream}], slices.Clone(f.Data)
	for to := range m.bus.ways() {
		for _, o := range to.members {
			if to != m.bus && o.topic == m.topic && o.h.Frame != nil && (f.To == identity.NodeID{} || f.To == to.self) &&
				(!f.Class.video() || o.wants[stream{f.Origin, f.Class, f.Stream}]) {
				o.post(func() { o.h.Frame(f) })
			}
		}
	}
	return nil
}

// Want begins or ends the coming of a stream of video. It holds over changes of
// the way, and may be said before the stream begins.
func (m *Member) Want(origin identity.NodeID, class Class, number uint32, on bool) error {
	world.Lock()
	defer world.Unlock()
	m.wants[stream{origin, class, number}] = on
	return nil
}

// Reach lists the other nodes of the topic that can be reached, ordered by id.
func (m *Member) Reach() []Way {
	world.Lock()
	defer world.Unlock()
	return m.reach()
}

func (m *Member) reach() (out []Way) {
	for to, w := range m.bus.ways() {
		if to != m.bus && slices.ContainsFunc(to.members, func(o *Member) bool { return o.topic == m.topic }) {
			out = append(out, w)
		}
	}
	slices.SortFunc(out, func(a, b Way) int { return bytes.Compare(a.Node[:], b.Node[:]) })
	return out
}
