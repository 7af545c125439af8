package cascade

import (
	"bytes"
	"math/rand/v2"
	"slices"

	"outrider/media/cascade/internal/hop"
	"outrider/mesh/identity"
)

// maxWaiting limits the frames queued for a handler. Control frames and media frames each have this
// limit.
const maxWaiting = 1024

// A Member is one subscription to a topic, returned by Bus.Join. It is safe for concurrent use.
type Member struct {
	bus    *Bus
	topic  Topic
	number uint64 // increases with each Join
	shared bool   // it was made by JoinShared
	h      Handler
	wake   chan struct{} // signals the goroutine that calls h

	left           bool                           // the subscription has ended
	waiting        []Frame                        // frames queued for the handler
	waitingControl int                            // number of control frames in waiting
	reach          []Way                          // routes to the topic's other nodes
	reachChanged   bool                           // the handler has not yet received the current reach
	wants          map[short]map[videoStream]bool // requested video streams, by origin
}

// Join subscribes to a topic. The subscription is advertised to all nodes of the network, so join
// only while somebody is listening. A node may join the same topic several times.
func (b *Bus) Join(t Topic, h Handler) (*Member, error) { return b.join(t, h, false) }

// JoinShared is Join for a push-to-talk channel: a topic without video, in which one node at a time
// sends a few voice frames a second to all. On a broadcast channel its frames are sent once for
// all neighbours, and need no links. Frames for all skip the nodes whose Way carries no voice. All
// nodes must join a topic in the same way, except those of earlier releases.
func (b *Bus) JoinShared(t Topic, h Handler) (*Member, error) { return b.join(t, h, true) }

func (b *Bus) join(t Topic, h Handler, shared bool) (*Member, error) {
	now := b.lock()
	defer b.flushAndUnlock(now)
	switch {
	case b.ended:
		return nil, ErrLeft
	case b.members[t] == nil && len(b.members) >= MaxTopics:
		return nil, ErrTopics
	}
	b.joins, b.lastJoin = b.joins+1, now
	m := &Member{bus: b, topic: t, number: b.joins, shared: shared, h: h, wake: make(chan struct{}, 1), wants: map[short]map[videoStream]bool{}}
	b.members[t] = append(b.members[t], m)
	b.reconsider(b.self)
	m.updateReach()
	for f := range b.flows.keeping {
		if f.topic == t {
			b.replanSoon(f)
		}
	}
	go m.serve()
	return m, nil
}

// isShared reports whether this node has joined a topic with JoinShared.
func (b *Bus) isShared(t Topic) bool {
	return slices.ContainsFunc(b.members[t], func(m *Member) bool { return m.shared })
}

// Leave ends the subscription. A call of the handler may still be running when it returns.
func (m *Member) Leave() {
	defer m.bus.flushAndUnlock(m.bus.lock())
	m.end()
}

// end is Leave for callers that hold the lock.
func (m *Member) end() {
	if m.left {
		return
	}
	b := m.bus
	m.left = true
	m.waiting = nil
	m.reach = nil
	close(m.wake)
	for node := range m.wants {
		b.wantsChanged(m.topic, node)
	}
	b.members[m.topic] = slices.DeleteFunc(b.members[m.topic], func(o *Member) bool { return o == m })
	if len(b.members[m.topic]) == 0 {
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

// serveOne passes one pending event to the handler, and reports whether there was one.
func (m *Member) serveOne() bool {
	mu := &m.bus.mu
	mu.Lock()
	switch {
	case m.reachChanged && !m.left:
		reach := slices.Clone(m.reach)
		m.reachChanged = false
		mu.Unlock()
		m.h.Reach(reach)
	case len(m.waiting) > 0:
		f := m.waiting[0]
		m.waiting[0], m.waiting = Frame{}, m.waiting[1:]
		if f.Class == Control {
			m.waitingControl--
		}
		mu.Unlock()
		m.h.Frame(f)
	default:
		mu.Unlock()
		return false
	}
	return true
}

func (m *Member) wakeHandler() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// Reach lists the other reachable nodes of the topic, ordered by ID.
func (m *Member) Reach() []Way {
	m.bus.mu.Lock()
	defer m.bus.mu.Unlock()
	return slices.Clone(m.reach)
}

// updateReach rebuilds the list of reachable nodes from the routing table, and notifies the handler
// if it changed. It repeats video requests to nodes that have become reachable.
func (m *Member) updateReach() {
	var reach []Way
	for node, r := range m.bus.table.in[m.topic] {
		reach = append(reach, Way{Node: r.node, Hops: len(r.via) + 1, Rate: r.rate, RTT: r.rtt})
		if len(m.wants[node]) > 0 && !slices.ContainsFunc(m.reach, func(w Way) bool { return w.Node == r.node }) {
			m.bus.wantsChanged(m.topic, node)
		}
	}
	slices.SortFunc(reach, func(a, b Way) int { return bytes.Compare(a.Node[:], b.Node[:]) })
	if !slices.Equal(reach, m.reach) {
		m.reach, m.reachChanged = reach, m.h.Reach != nil
		m.wakeHandler()
	}
}

// Send sends a frame without blocking. Voice and video frames for which a link has no capacity are
// dropped silently. ErrBusy means that a control frame was dropped on at least one link of this
// node, or that a broadcast channel of this node has no room for a voice frame.
func (m *Member) Send(f Frame) error {
	switch {
	case f.Class > VideoHigh || m.shared && f.Class.video():
		return ErrClass
	case len(f.Data) == 0 || len(f.Data) > MaxControl || f.Class != Control && len(f.Data) > MaxMedia:
		return ErrSize
	case f.Class == Control:
		f.Data = slices.Clone(f.Data) // control frames are kept for Replay
	}
	now := m.bus.lock()
	defer m.bus.flushAndUnlock(now)
	if m.left {
		return ErrLeft
	}
	return m.bus.send(now, ownKey{kind{topic: m.topic, class: f.Class, stream: f.Stream, directed: f.To != identity.NodeID{}}, shortOf(f.To)}, f.Data)
}

// send sends a frame on a flow (a stream) that originates at this node, creating the flow if
// necessary.
func (b *Bus) send(now hop.Time, key ownKey, data []byte) error {
	f := b.flows.own[key]
	if f == nil {
		if len(b.flows.own) >= maxOwnFlows {
			return ErrStreams
		}
		f = &flow{flowID: flowID{b.self, rand.Uint32()}, kind: key.kind, from: b.cfg.Self, own: true, to: key.to, seq: uint16(rand.Uint32())}
		f.shared = b.isShared(key.topic)
		for b.flows.all[f.flowID] != nil {
			f.id++
		}
		b.flows.own[key], b.flows.all[f.flowID] = f, f
		b.timer.set(now, now+flowIdle)
	}
	f.seq++
	if !b.forward(now, f, nil, f.seq, data) {
		return ErrBusy
	}
	return nil
}

// deliver queues a frame for the local members that should receive it and have not received it
// yet. A video request is handled by the bus itself.
func (b *Bus) deliver(now hop.Time, f *flow, k *keptFrame) {
	if !f.deliverHere {
		return
	}
	if f.wants {
		b.handleWants(now, f, k.seq, k.data)
		return
	}
	frame := Frame{Class: f.class, Stream: f.stream, Data: k.data, Origin: f.from, Seq: k.seq}
	if f.directed {
		frame.To = b.cfg.Self
	}
	for _, m := range b.members[f.topic] {
		if m.number <= k.lastMember || m.h.Frame == nil || f.class.video() && !m.wants[f.origin][videoStream{f.class, f.stream}] {
			continue
		}
		k.lastMember = m.number
		if f.class == Control && m.waitingControl < maxWaiting {
			m.waitingControl++
		} else if f.class == Control || len(m.waiting)-m.waitingControl >= maxWaiting {
			continue
		}
		m.waiting = append(m.waiting, frame)
		m.wakeHandler()
	}
}
