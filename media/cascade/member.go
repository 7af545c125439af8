package cascade

import (
	"bytes"
	"math/rand/v2"
	"slices"

	"outrider/media/cascade/internal/hop"
	"outrider/mesh/identity"
)

// maxWaiting is how many frames may wait for a handler, of control and of the rest each.
const maxWaiting = 1024

// A Member is a node's membership of a topic.
type Member struct {
	bus    *Bus
	topic  Topic
	number uint64 // rises with each Join
	h      Handler
	wake   chan struct{}

	left    bool
	waiting []Frame
	control int // of these
	reach   []Way
	moved   bool // the handler has not heard of reach
	wants   map[short]map[picture]bool
}

// Join enters a topic. All nodes of the network are told, so join only while
// somebody listens. Several parts of a node may join one topic.
func (b *Bus) Join(t Topic, h Handler) (*Member, error) {
	now := b.enter()
	defer b.leave(now)
	switch {
	case b.ended:
		return nil, ErrLeft
	case b.members[t] == nil && len(b.members) >= MaxTopics:
		return nil, ErrTopics
	}
	b.joins, b.joined = b.joins+1, now
	m := &Member{bus: b, topic: t, number: b.joins, h: h, wake: make(chan struct{}, 1), wants: map[short]map[picture]bool{}}
	b.members[t] = append(b.members[t], m)
	b.reconsider(b.self)
	m.noteReach()
	for f := range b.flows.keeping {
		if f.topic == t {
			b.replanSoon(f)
		}
	}
	go m.serve()
	return m, nil
}

// Leave ends the membership. A call of the handler may still be under way.
func (m *Member) Leave() {
	defer m.bus.leave(m.bus.enter())
	m.end()
}

func (m *Member) end() {
	if m.left {
		return
	}
	b := m.bus
	m.left, m.waiting, m.reach = true, nil, nil
	close(m.wake)
	for node := range m.wants {
		b.wantsChanged(m.topic, node)
	}
	if b.members[m.topic] = slices.DeleteFunc(b.members[m.topic], func(o *Member) bool { return o == m }); len(b.members[m.topic]) == 0 {
		delete(b.members, m.topic)
		b.reconsider(b.self)
	}
}

// serve calls the handler, outside the lock.
func (m *Member) serve() {
	for range m.wake {
		for m.serveOne() {
		}
	}
}

func (m *Member) serveOne() bool {
	mu := &m.bus.mu
	mu.Lock()
	switch {
	case m.moved && !m.left:
		reach := slices.Clone(m.reach)
		m.moved = false
		mu.Unlock()
		m.h.Reach(reach)
	case len(m.waiting) > 0:
		f := m.waiting[0]
		m.waiting[0], m.waiting = Frame{}, m.waiting[1:]
		if f.Class == Control {
			m.control--
		}
		mu.Unlock()
		m.h.Frame(f)
	default:
		mu.Unlock()
		return false
	}
	return true
}

func (m *Member) rouse() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// Reach lists the other nodes of the topic that can be reached, ordered by id.
func (m *Member) Reach() []Way {
	m.bus.mu.Lock()
	defer m.bus.mu.Unlock()
	return slices.Clone(m.reach)
}

func (m *Member) noteReach() {
	var reach []Way
	for node, r := range m.bus.table.in[m.topic] {
		reach = append(reach, Way{Node: r.node, Hops: len(r.via) + 1, Rate: r.rate, RTT: r.rtt})
		if len(m.wants[node]) > 0 && !slices.ContainsFunc(m.reach, func(w Way) bool { return w.Node == r.node }) {
			m.bus.wantsChanged(m.topic, node)
		}
	}
	slices.SortFunc(reach, func(a, b Way) int { return bytes.Compare(a.Node[:], b.Node[:]) })
	if !slices.Equal(reach, m.reach) {
		m.reach, m.moved = reach, m.h.Reach != nil
		m.rouse()
	}
}

// Send sends a frame, and never waits. Voice and video that a link has no room
// for are dropped without a word. ErrBusy says that control was, on some link
// of this node.
func (m *Member) Send(f Frame) error {
	switch {
	case f.Class > VideoHigh:
		return ErrClass
	case len(f.Data) == 0 || len(f.Data) > MaxControl || f.Class != Control && len(f.Data) > MaxMedia:
		return ErrSize
	case f.Class == Control:
		f.Data = slices.Clone(f.Data) // it is kept
	}
	now := m.bus.enter()
	defer m.bus.leave(now)
	if m.left {
		return ErrLeft
	}
	return m.bus.send(now, ownKey{kind{topic: m.topic, class: f.Class, stream: f.Stream, directed: f.To != identity.NodeID{}}, shortOf(f.To)}, f.Data)
}

func (b *Bus) send(now hop.Time, key ownKey, data []byte) error {
	f := b.flows.own[key]
	if f == nil {
		if len(b.flows.own) >= maxOwnFlows {
			return ErrStreams
		}
		f = &flow{flowID: flowID{b.self, rand.Uint32()}, kind: key.kind, from: b.cfg.Self, own: true, to: key.to, seq: uint16(rand.Uint32())}
		for b.flows.all[f.flowID] != nil {
			f.id++
		}
		b.flows.own[key], b.flows.all[f.flowID] = f, f
		b.timer.set(now, now+flowIdle)
	}
	if f.seq++; !b.forward(now, f, nil, f.seq, data) {
		return ErrBusy
	}
	return nil
}

// deliver hands a frame to the members that it is for and that have not had it.
func (b *Bus) deliver(now hop.Time, f *flow, k *keptFrame) {
	if !f.here {
		return
	}
	if f.wants {
		b.hearWants(now, f, k.seq, k.data)
		return
	}
	frame := Frame{Class: f.class, Stream: f.stream, Data: k.data, Origin: f.from, Seq: k.seq}
	if f.directed {
		frame.To = b.cfg.Self
	}
	for _, m := range b.members[f.topic] {
		if m.number <= k.heard || m.h.Frame == nil || f.class.video() && !m.wants[f.origin][picture{f.class, f.stream}] {
			continue
		}
		k.heard = m.number
		if f.class == Control && m.control < maxWaiting {
			m.control++
		} else if f.class == Control || len(m.waiting)-m.control >= maxWaiting {
			continue
		}
		m.waiting = append(m.waiting, frame)
		m.rouse()
	}
}
