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

	thinCost   = 10_000  // of a link that carries no voice
	silentCost = 200_000 // of one whose neighbour does not answer

	// A node that has left its last topic says so, and its way is forgotten in
	// silence: taking it back would have all try each other's.
	leftFor = 3 * time.Second
	// Links that were closed as idle are made anew for a join that is fresh, and
	// for one that has not been heard of for long.
	freshFor  = time.Minute
	dialPause = 30 * time.Minute
)

// A route is a way to a node that is in some topic.
type route struct {
	node identity.NodeID
	way
	topics []Topic  // sorted; never changed
	fresh  hop.Time // until when
	next   *link    // in the table: where frames go, nil for this node
	index  uint64   // in a link: the neighbour's
}

// answers reports whether a route leads to another node, over no link that is silent.
func (r *route) answers() bool { return r.next != nil && r.cost < silentCost }

// told is what a neighbour has heard of a route of ours.
type told struct {
	index uint64
	*route
}

// A table has the best route to each node.
type table struct {
	best    map[short]*route
	in      map[Topic]map[short]*route // other nodes
	stale   map[short]bool             // to be chosen anew
	leaving map[heardBy]hop.Time
	known   map[inTopic]hop.Time
}

type heardBy struct {
	link *link
	node short
}

type inTopic struct {
	node  short
	topic Topic
}

func (t *table) init() {
	*t = table{map[short]*route{}, map[Topic]map[short]*route{}, map[short]bool{}, map[heardBy]hop.Time{}, map[inTopic]hop.Time{}}
}

func mark(s short) uint32 { return uint32(s >> 32) }

func compareTopics(a, b Topic) int { return bytes.Compare(a[:], b[:]) }

func (w way) equal(o way) bool {
	return w.cost == o.cost && w.rate == o.rate && w.rtt == o.rtt && slices.Equal(w.via, o.via)
}

func (b *Bus) reconsider(node short) { b.table.stale[node], b.changed = true, true }

func (l *link) hearAdvert(now hop.Time, a advert) {
	r := l.heard[a.index]
	if r != nil && (a.has == 0 || a.has&hasNode != 0) {
		l.forget(r)
		r = nil
	}
	if node := shortOf(a.node); a.has == hasNode|hasWay|hasTopics && node != l.bus.self {
		if same := l.routes[node]; same != nil {
			l.forget(same)
		}
		r = &route{node: a.node, index: a.index}
		l.heard[a.index], l.routes[node] = r, r
	}
	if r == nil {
		return
	}
	if a.has&hasWay != 0 {
		r.way = a.way
	}
	if key := (heardBy{l, shortOf(r.node)}); a.has&hasTopics != 0 {
		slices.SortFunc(a.topics, compareTopics)
		r.fresh = now + a.fresh
		if r.topics = slices.Compact(a.topics); len(r.topics) == 0 {
			l.bus.table.leaving[key] = now + leftFor
		} else {
			delete(l.bus.table.leaving, key)
		}
	}
	l.bus.reconsider(shortOf(r.node))
}

func (l *link) forget(r *route) {
	node := shortOf(r.node)
	delete(l.heard, r.index)
	delete(l.routes, node)
	delete(l.bus.table.leaving, heardBy{l, node})
	l.bus.reconsider(node)
}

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

// cost is about the milliseconds that a frame and its answer take, and more for a
// thin link, which others need too.
func (l *link) cost() int {
	c := 10 + int(l.rtt.Milliseconds()) + 20_000_000/l.rate
	if l.rate < VoiceRate {
		c += thinCost
	}
	if l.state == hop.Silent {
		c += silentCost
	}
	return c
}

// choose finds the best route to a node. None leads through this one, and of
// equal ones the present stays.
func (b *Bus) choose(node short, present *route) *route {
	if node == b.self {
		return &route{node: b.cfg.Self, way: way{rate: maxRate}, topics: b.ownTopics(), fresh: b.joined + freshFor}
	}
	var next *link
	least := 0
	for _, l := range b.links {
		r := l.routes[node]
		if r == nil || l.state == hop.Gone || slices.Contains(r.via, mark(b.self)) {
			continue
		}
		if c := r.cost + l.cost(); next == nil || c < least || c == least && present != nil && present.next == l {
			next, least = l, c
		}
	}
	if next == nil {
		return nil
	}
	r := next.routes[node]
	w := way{cost: min(least, maxCost), rate: min(r.rate, next.rate/100*100), rtt: min(r.rtt+next.rtt, maxRTT)}
	if next.peer != node {
		w.via = append([]uint32{mark(next.peer)}, r.via...)
	}
	return &route{node: r.node, way: w, topics: r.topics, fresh: r.fresh, next: next}
}

// chooseRoutes brings the table up to date, and returns the topics that this touches.
func (b *Bus) chooseRoutes(now hop.Time) map[Topic]bool {
	t := &b.table
	topics := map[Topic]bool{}
	for node := range t.stale {
		was := t.best[node]
		is := b.choose(node, was)
		if is != nil && len(is.topics) == 0 && (was == nil || len(was.topics) == 0) {
			is = nil
		}
		if was == is || was != nil && is != nil && was.next == is.next && was.equal(is.way) && slices.Equal(was.topics, is.topics) {
			continue
		}
		if was != nil {
			b.unlist(node, was, is == nil, topics)
			b.lost = b.lost || was.answers() && was.next.between && len(was.topics) > 0 && (is == nil || !is.answers())
		}
		if is != nil {
			b.list(now, node, is, topics)
			b.dial = b.dial || is.fresh > now && len(is.topics) > 0 && (was == nil || !slices.Equal(was.topics, is.topics))
		}
		for _, l := range b.links {
			if _, told := l.told[node]; told || is != nil {
				l.untold[node] = true
			} else {
				delete(l.untold, node)
			}
		}
	}
	clear(t.stale)
	return topics
}

func (b *Bus) unlist(node short, r *route, lost bool, touched map[Topic]bool) {
	t := &b.table
	delete(t.best, node)
	for _, topic := range r.topics {
		touched[topic] = true
		if delete(t.in[topic], node); len(t.in[topic]) == 0 {
			delete(t.in, topic)
		}
	}
	b.dial = b.dial || lost && r.next != nil && r.next.between // another way may lack a link
}

func (b *Bus) list(now hop.Time, node short, r *route, touched map[Topic]bool) {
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
		if at, known := t.known[inTopic{node, topic}]; !known || now > at+dialPause {
			if len(t.known) >= 8*maxNodes {
				clear(t.known)
			}
			t.known[inTopic{node, topic}], b.dial = now, true
		}
	}
}

// holdLinks keeps the links open that may lie between two nodes of a topic.
func (b *Bus) holdLinks() {
	between := map[*link]bool{}
	for topic, nodes := range b.table.in {
		var some *link
		for _, r := range nodes {
			if some == nil {
				some = r.next
			}
			if r.next != some || b.members[topic] != nil || topic == b.sought {
				between[some], between[r.next] = true, true
			}
		}
	}
	for _, l := range b.links {
		if l.between != between[l] {
			l.between = between[l]
			l.hop.Hold(l.between)
			l.touch()
		}
	}
}

// hasRoom says whether adverts may be queued. They wait otherwise, and only the
// last of each node is sent.
func (l *link) hasRoom() bool {
	wait, bytes := l.hop.Backlog()
	return wait < 200*time.Millisecond && bytes < 32<<10
}

// tell sends the adverts that a neighbour lacks, those of our own node first.
func (l *link) tell(now hop.Time) {
	if l.untold[l.bus.self] && l.hasRoom() {
		l.tellOf(now, l.bus.self)
	}
	for node := range l.untold {
		if !l.hasRoom() {
			return
		}
		l.tellOf(now, node)
	}
}

func (l *link) tellOf(now hop.Time, node short) {
	delete(l.untold, node)
	r := l.bus.table.best[node]
	was, known := l.told[node]
	left := r != nil && len(r.topics) == 0
	if r == nil || left || node == l.peer || len(r.via) > MaxHops-2 || slices.Contains(r.via, mark(l.peer)) {
		if known {
			a := advert{index: was.index}
			if left {
				a.has = hasTopics
			}
			l.post(a.append(nil))
			delete(l.told, node)
			l.free = append(l.free, was.index)
		}
		return
	}
	a := advert{index: was.index, node: r.node, way: r.way, topics: r.topics, fresh: max(r.fresh-now, 0)}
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
	case len(l.told)+len(l.free) < maxNodes: // new ones first: the neighbour may remember who has left
		a.index, a.has = uint64(len(l.told)+len(l.free)), hasNode|hasWay|hasTopics
	case len(l.free) > 0:
		a.index, a.has, l.free = l.free[0], hasNode|hasWay|hasTopics, l.free[1:]
	}
	if a.has != 0 {
		l.told[node] = told{a.index, r}
		l.post(a.append(nil))
	}
}
