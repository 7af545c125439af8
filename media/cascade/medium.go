package cascade

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"outrider/media/cascade/internal/hop"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

const (
	maxStateRoutes = 96      // routes in a node's state on a medium
	maxStateBytes  = 8 << 10 // beyond it a state takes no further route
	voiceFor       = 1500 * time.Millisecond
)

// A medium is a broadcast channel, on which one transmission reaches all neighbours. It carries
// only shared topics: those that a node has joined with JoinShared. Each neighbour that has
// announced a state is a link without a hop. It implements cla.SharedHandler.
type medium struct {
	bus    *Bus
	shared cla.Shared
	status cla.SharedStatus
	links  map[short]*link
	state  []byte             // as last announced
	voices map[short]lastWord // the last speech that each neighbour sent
}

// A lastWord records when a neighbour last sent speech of a topic.
type lastWord struct {
	topic Topic
	at    hop.Time
}

// AttachShared implements cla.SharedLive. It adds a broadcast channel to the bus.
func (b *Bus) AttachShared(s cla.Shared) cla.SharedHandler {
	defer b.flushAndUnlock(b.lock())
	m := &medium{bus: b, shared: s, links: map[short]*link{}, voices: map[short]lastWord{}}
	b.media, b.changed = append(b.media, m), true
	return m
}

// Detach implements cla.SharedHandler.
func (m *medium) Detach() {
	b := m.bus
	defer b.flushAndUnlock(b.lock())
	for _, l := range m.links {
		m.remove(l)
	}
	b.media = slices.DeleteFunc(b.media, func(o *medium) bool { return o == m })
}

func (m *medium) remove(l *link) {
	delete(m.links, l.peer)
	delete(m.voices, l.peer)
	l.close()
}

// rate is the Way.Rate of one hop on the medium: VoiceRate for each stream of speech that fits.
func (m *medium) rate() int {
	return max(m.status.Streams, 1) * (VoiceRate / 100)
}

// Status implements cla.SharedHandler.
func (m *medium) Status(s cla.SharedStatus) {
	b := m.bus
	defer b.flushAndUnlock(b.lock())
	b.callDial = b.callDial || s.NeedsLinks && !m.status.NeedsLinks && len(m.state) > 0
	m.status, b.changed = s, true
	for _, l := range m.links {
		l.rate, l.rtt = m.rate(), s.Repair
		l.reconsider()
	}
}

// State implements cla.SharedHandler. It replaces the routes of a neighbour.
func (m *medium) State(from identity.NodeID, state []byte) {
	b, peer := m.bus, shortOf(from)
	defer b.flushAndUnlock(b.lock())
	routes, l := parseState(from, state), m.links[peer]
	delete(routes, b.self)
	switch {
	case l != nil && len(routes) == 0:
		m.remove(l)
		return
	case len(routes) == 0 || peer == b.self:
		return
	case l == nil:
		l = &link{bus: b, medium: m, peer: peer, node: from, state: hop.Up, rate: m.rate(), rtt: m.status.Repair, feeds: map[uint64]*feed{}}
		m.links[peer] = l
	}
	l.reconsider()
	l.routes = routes
	l.reconsider()
	b.flows.version++ // a flow may change over from a link although the best route stays
}

// sharedTopics returns the topics that are known to be shared: those that are joined so here, and
// those that a neighbour on a medium announces.
func (b *Bus) sharedTopics() map[Topic]bool {
	topics := map[Topic]bool{}
	for t := range b.members {
		if b.isShared(t) {
			topics[t] = true
		}
	}
	for _, m := range b.media {
		maps.Copy(topics, m.wanted())
	}
	return topics
}

// wanted returns the topics that have a subscriber at or behind a neighbour.
func (m *medium) wanted() map[Topic]bool {
	topics := map[Topic]bool{}
	for _, l := range m.links {
		for _, r := range l.routes {
			if !slices.Contains(r.via, mark(m.bus.self)) {
				for _, t := range r.topics {
					topics[t] = true
				}
			}
		}
	}
	return topics
}

// announce states this node's shared topics and the routes that the neighbours need. For a topic
// that nobody else on the medium has, one subscriber is enough. So a group's joins and leaves
// stay off the channels that it does not use.
func (m *medium) announce(shared map[Topic]bool) {
	b, wanted := m.bus, m.wanted()
	var own []Topic
	routes := map[short]*route{}
	for _, t := range slices.SortedFunc(maps.Keys(shared), compareTopics) {
		named := b.members[t] != nil
		if named {
			own = append(own, t)
		}
		for _, node := range slices.Sorted(maps.Keys(b.table.in[t])) {
			r := b.routeFor(t, node)
			w, offered := m.offer(r)
			if !offered || named && !wanted[t] {
				continue
			}
			named = true
			if routes[node] == nil {
				routes[node] = &route{node: r.node, way: w}
			}
			routes[node].topics = append(routes[node].topics, t)
		}
	}
	if state := appendState(own, routes); !bytes.Equal(state, m.state) {
		m.state = state
		m.shared.Announce(state)
	}
}

// offer returns a route as the neighbours are told it. They are not told of one that carries no
// speech, nor of one over this same medium unless this node is its relay. Relayed speech is on
// the air twice.
func (m *medium) offer(r *route) (w way, ok bool) {
	w = r.way
	if r.next.medium == m {
		w.rate = min(w.rate, m.rate()/200*100)
		if !slices.Contains(m.status.Relayed, r.next.node) {
			return w, false
		}
	}
	return w, min(w.rate, m.rate()) >= VoiceRate && len(w.via) <= MaxHops-2
}

// sharedRoute returns the cheapest route to node that begins on a medium and has a topic, or any
// topic if that is nil. Ties go to the lowest neighbour, so that one relay serves all it can.
func (b *Bus) sharedRoute(node short, topic *Topic) (best *route) {
	for _, m := range b.media {
		for _, l := range m.links {
			r := l.routes[node]
			if r == nil || slices.Contains(r.via, mark(b.self)) || topic != nil && !slices.Contains(r.topics, *topic) {
				continue
			}
			r = l.extend(r)
			if best == nil || r.cost < best.cost || r.cost == best.cost && l.peer < best.next.peer {
				best = r
			}
		}
	}
	return best
}

// routeFor returns the route that the frames of a topic take to node, or nil. It differs from the
// table's where a call needs a link to a node that a medium reaches more cheaply.
func (b *Bus) routeFor(topic Topic, node short) *route {
	r := b.table.best[node]
	if r == nil || node == b.self {
		return r
	}
	if s := b.sharedRoute(node, &topic); s != nil && s.cost <= r.cost {
		return s
	}
	if r.next.medium != nil && !slices.Contains(r.topics, topic) {
		return nil
	}
	return r
}

// hasRoom reports whether the speech of a topic fits beside that of other topics.
func (m *medium) hasRoom(now hop.Time, topic Topic) bool {
	streams := 1
	for _, v := range m.voices {
		if v.topic != topic && now < v.at+voiceFor {
			streams++
		}
	}
	return !m.status.Blocked && streams*VoiceRate <= m.rate()
}

// HasRoom reports whether a new voice stream fits on this node's broadcast channels that lead to
// other nodes of the topic. Channels that never carry speech show in Way.Voice instead.
func (m *Member) HasRoom() bool {
	b := m.bus
	now := b.lock()
	defer b.flushAndUnlock(now)
	for node := range b.table.in[m.topic] {
		r := b.routeFor(m.topic, node)
		if r.next.medium != nil && r.rate >= VoiceRate && !r.next.medium.hasRoom(now, m.topic) {
			return false
		}
	}
	return true
}
