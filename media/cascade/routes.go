package cascade

import (
	"bytes"
	"slices"
	"time"

	"outrider/media/cascade/internal/hop"
	"outrider/mesh/identity"
)

const (
	maxRate = 100_000_000
	maxRTT  = 10 * time.Minute

	thinCost   = 10_000  // added for a link that is too slow for voice
	silentCost = 200_000 // added for a link whose neighbour does not answer

	// leftFor is how long a route is kept after its node has announced that it left its last topic.
	// The route then expires silently. An explicit withdrawal would make all nodes try each other's
	// stale routes.
	leftFor = 3 * time.Second
	// Links that closed while idle are dialled again for a join younger than freshFor, and for a
	// subscription that has not caused dialling within dialPause.
	freshFor  = time.Minute
	dialPause = 30 * time.Minute
)

// A route leads to a node that has joined a topic. A link holds the routes that its neighbour
// advertised, and the table holds the best route to each node.
type route struct {
	node identity.NodeID
	way
	topics     []Topic  // sorted; never modified in place
	freshUntil hop.Time // the node's last join justifies dialling until this time
	next       *link    // table only: the next hop, or nil for the route to this node
	index      uint64   // link only: the neighbour's index for the route
}

// responsive reports whether r leads to another node without crossing a silent link.
func (r *route) responsive() bool { return r.next != nil && r.cost < silentCost }

// A sentAdvert is a route as it was last advertised to a neighbour, with its index.
type sentAdvert struct {
	index uint64
	*route
}

// A table is the routing table: it holds the best route to each subscribed node.
type table struct {
	best     map[short]*route
	in       map[Topic]map[short]*route // routes to the other nodes of each topic
	stale    map[short]bool             // nodes whose route must be chosen again
	leaving  map[linkRoute]hop.Time     // when the routes to nodes without topics expire
	lastDial map[nodeTopic]hop.Time     // when each subscription last caused dialling
}

// A linkRoute identifies the route to a node that one neighbour advertised.
type linkRoute struct {
	link *link
	node short
}

// A nodeTopic is a map key for a node's subscription to a topic.
type nodeTopic struct {
	node  short
	topic Topic
}

func (t *table) init() {
	*t = table{map[short]*route{}, map[Topic]map[short]*route{}, map[short]bool{}, map[linkRoute]hop.Time{}, map[nodeTopic]hop.Time{}}
}

// mark returns the first 4 bytes of a node's ID, which represent it in a path.
func mark(s short) uint32 { return uint32(s >> 32) }

func compareTopics(a, b Topic) int { return bytes.Compare(a[:], b[:]) }

func (w way) equal(o way) bool {
	return w.cost == o.cost && w.rate == o.rate && w.rtt == o.rtt && slices.Equal(w.via, o.via)
}

// reconsider schedules a new choice of the route to node, for the next call of Bus.settle.
func (b *Bus) reconsider(node short) { b.table.stale[node], b.changed = true, true }

// handleAdvert adds, updates or withdraws one of the neighbour's routes.
func (l *link) handleAdvert(now hop.Time, a advert) {
	r := l.routesByIndex[a.index]
	if r != nil && (a.has == 0 || a.has&hasNode != 0) {
		l.forget(r)
		r = nil
	}
	if node := shortOf(a.node); a.has == hasNode|hasWay|hasTopics && node != l.bus.self {
		if same := l.routes[node]; same != nil {
			l.forget(same)
		}
		r = &route{node: a.node, index: a.index}
		l.routesByIndex[a.index], l.routes[node] = r, r
	}
	if r == nil {
		return
	}
	if a.has&hasWay != 0 {
		r.way = a.way
	}
	if key := (linkRoute{l, shortOf(r.node)}); a.has&hasTopics != 0 {
		slices.SortFunc(a.topics, compareTopics)
		r.freshUntil = now + a.fresh
		r.topics = slices.Compact(a.topics)
		if len(r.topics) == 0 {
			l.bus.table.leaving[key] = now + leftFor
		} else {
			delete(l.bus.table.leaving, key)
		}
	}
	l.bus.reconsider(shortOf(r.node))
}

func (l *link) forget(r *route) {
	node := shortOf(r.node)
	delete(l.routesByIndex, r.index)
	delete(l.routes, node)
	delete(l.bus.table.leaving, linkRoute{l, node})
	l.bus.reconsider(node)
}

// expireRoutes forgets the routes to nodes that left their last topic more than leftFor ago. It
// returns when the next such route expires.
func (b *Bus) expireRoutes(now hop.Time) hop.Time {
	next := hop.Never
	for key, at := range b.table.leaving {
		if now >= at {
			key.link.forget(key.link.routes[key.node])
		} else {
			next = min(next, at)
		}
	}
	return next
}

// cost is the link's routing metric. It is roughly the milliseconds that a frame and its
// acknowledgement take, plus a penalty for a slow link, whose capacity others need too.
func (l *link) cost() int {
	c := 10 + int(l.rtt.Milliseconds()) + 20_000_000/l.rate
	if l.medium != nil { // cheaper than a link over the same channel, since all neighbours share it
		c = 10 + 10_000_000/int(max(l.medium.status.RateBps, 100))
		c *= max(l.medium.status.WeakLinks[l.node], 1)
	}
	if l.rate < VoiceRate {
		c += thinCost
	}
	if l.state == hop.Silent {
		c += silentCost
	}
	return c
}

// bestRoute returns the cheapest route to node, or nil if there is none. It skips routes that
// pass through this node. On a tie it keeps the current route's next hop. A route over a medium
// has shared topics only, so it gives way to a link's route with further topics.
func (b *Bus) bestRoute(node short, current *route) *route {
	if node == b.self {
		return &route{node: b.cfg.Self, way: way{rate: maxRate}, topics: b.ownTopics(), freshUntil: b.lastJoin + freshFor}
	}
	var next *link
	least := 0
	for _, l := range b.links {
		r := l.routes[node]
		if r == nil || l.state == hop.Gone || slices.Contains(r.via, mark(b.self)) {
			continue
		}
		if c := r.cost + l.cost(); next == nil || c < least || c == least && current != nil && current.next == l {
			next, least = l, c
		}
	}
	shared := b.sharedRoute(node, nil)
	if next == nil {
		return shared
	}
	linked := next.extend(next.routes[node])
	needsLink := func(t Topic) bool { return !slices.Contains(shared.topics, t) }
	if shared != nil && shared.cost <= linked.cost && !slices.ContainsFunc(linked.topics, needsLink) {
		return shared
	}
	return linked
}

// extend returns one of the neighbour's routes as a route of this node.
func (l *link) extend(r *route) *route {
	w := way{cost: min(r.cost+l.cost(), maxCost), rate: min(r.rate, l.rate/100*100), rtt: min(r.rtt+l.rtt, maxRTT)}
	if l.peer != shortOf(r.node) {
		w.via = append([]uint32{mark(l.peer)}, r.via...)
	}
	return &route{node: r.node, way: w, topics: r.topics, freshUntil: r.freshUntil, next: l}
}

// chooseRoutes updates the stale entries of the table, and returns the affected topics.
func (b *Bus) chooseRoutes(now hop.Time) map[Topic]bool {
	t := &b.table
	topics := map[Topic]bool{}
	for node := range t.stale {
		old := t.best[node]
		chosen := b.bestRoute(node, old)
		if chosen != nil && len(chosen.topics) == 0 && (old == nil || len(old.topics) == 0) {
			chosen = nil
		}
		if old == chosen || old != nil && chosen != nil && old.next == chosen.next && old.equal(chosen.way) && slices.Equal(old.topics, chosen.topics) {
			continue
		}
		if old != nil {
			b.removeRoute(node, old, chosen == nil, topics)
			b.callLost = b.callLost || old.responsive() && old.next.held && len(old.topics) > 0 && (chosen == nil || !chosen.responsive())
		}
		if chosen != nil {
			b.addRoute(now, node, chosen, topics)
			b.callDial = b.callDial || chosen.freshUntil > now && len(chosen.topics) > 0 && (old == nil || !slices.Equal(old.topics, chosen.topics))
		}
		for _, l := range b.links {
			if _, told := l.advertised[node]; told || chosen != nil {
				l.toAdvertise[node] = true
			} else {
				delete(l.toAdvertise, node)
			}
		}
	}
	clear(t.stale)
	return topics
}

// removeRoute removes r from the table and adds its topics to touched. If lost is set, no other
// route replaces r.
func (b *Bus) removeRoute(node short, r *route, lost bool, touched map[Topic]bool) {
	t := &b.table
	delete(t.best, node)
	for _, topic := range r.topics {
		touched[topic] = true
		delete(t.in[topic], node)
		if len(t.in[topic]) == 0 {
			delete(t.in, topic)
		}
	}
	b.callDial = b.callDial || lost && r.next != nil && r.next.held // another route may need a link that is closed
}

// addRoute puts r into the table and adds its topics to touched. It requests dialling for
// subscriptions that have not caused any within dialPause.
func (b *Bus) addRoute(now hop.Time, node short, r *route, touched map[Topic]bool) {
	t := &b.table
	t.best[node] = r
	for _, topic := range r.topics {
		touched[topic] = true
		if node == b.self {
			continue
		}
		if t.in[topic] == nil {
			t.in[topic] = map[short]*route{}
		}
		t.in[topic][node] = r
		if at, known := t.lastDial[nodeTopic{node, topic}]; !known || now > at+dialPause {
			if len(t.lastDial) >= 8*maxNodes {
				clear(t.lastDial)
			}
			t.lastDial[nodeTopic{node, topic}], b.callDial = now, true
		}
	}
}

// holdLinks sends keepalives on the links that may lie between two nodes of a topic, so that
// they stay open.
func (b *Bus) holdLinks() {
	between := map[*link]bool{}
	for topic, nodes := range b.table.in {
		var first *link
		for _, r := range nodes {
			if first == nil {
				first = r.next
			}
			if r.next != first || b.members[topic] != nil || topic == b.seekTopic {
				between[first], between[r.next] = true, true
			}
		}
	}
	for _, l := range b.links {
		if l.held != between[l] {
			l.held = between[l]
			l.hop.Hold(l.held)
			l.scheduleTick()
		}
	}
}

// hasRoom reports whether the link's backlog is short enough to queue adverts (route
// announcements). Otherwise adverts wait, and only the latest for each node is sent.
func (l *link) hasRoom() bool {
	wait, bytes := l.hop.Backlog()
	return wait < 200*time.Millisecond && bytes < 32<<10
}

// sendAdverts sends pending adverts while the link has room, starting with this node's own.
func (l *link) sendAdverts(now hop.Time) {
	if l.toAdvertise[l.bus.self] && l.hasRoom() {
		l.sendAdvert(now, l.bus.self)
	}
	for node := range l.toAdvertise {
		if !l.hasRoom() {
			return
		}
		l.sendAdvert(now, node)
	}
}

// sendAdvert sends the neighbour the changes in the route to node. It withdraws a route that is
// gone, is too long, or leads to or through that neighbour.
func (l *link) sendAdvert(now hop.Time, node short) {
	delete(l.toAdvertise, node)
	r := l.bus.table.best[node]
	was, known := l.advertised[node]
	left := r != nil && len(r.topics) == 0
	if r == nil || left || node == l.peer || len(r.via) > MaxHops-2 || slices.Contains(r.via, mark(l.peer)) {
		if known {
			a := advert{index: was.index}
			if left {
				a.has = hasTopics
			}
			l.post(a.append(nil))
			delete(l.advertised, node)
			l.freeIndexes = append(l.freeIndexes, was.index)
		}
		return
	}
	a := advert{index: was.index, node: r.node, way: r.way, topics: r.topics, fresh: max(r.freshUntil-now, 0)}
	switch {
	case known && was.node == r.node:
		if !was.equal(r.way) {
			a.has |= hasWay
		}
		if !slices.Equal(was.topics, r.topics) {
			a.has |= hasTopics
		}
	case known:
		a.has = hasNode | hasWay | hasTopics
	case len(l.advertised)+len(l.freeIndexes) < maxNodes: // prefer an unused index: the neighbour may still hold the route of a freed one
		a.index, a.has = uint64(len(l.advertised)+len(l.freeIndexes)), hasNode|hasWay|hasTopics
	case len(l.freeIndexes) > 0:
		a.index = l.freeIndexes[0]
		a.has = hasNode | hasWay | hasTopics
		l.freeIndexes = l.freeIndexes[1:]
	}
	if a.has != 0 {
		l.advertised[node] = sentAdvert{a.index, r}
		l.post(a.append(nil))
	}
}
