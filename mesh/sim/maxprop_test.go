package sim

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"outrider/mesh/sim/trace"
)

// maxProp models MaxProp (Burgess et al., INFOCOM 2006) as a peer for the figures. Its stores
// are unlimited, and its tables and acknowledgements cost nothing. A node sends one message
// at a time, and a cut transfer is lost.
type maxProp struct {
	*player
	nodes []*maxPropNode
}

type maxPropNode struct {
	index    int
	hops     map[int]int // of the messages held, by their number
	known    []bool      // held, arriving or acknowledged
	acked    map[int]bool
	meetings []likelihoods // the newest known of every node
	links    []*maxPropLink
	sending  bool

	contacts, capacity int64 // so far, and the bytes that they could carry
}

// likelihoods say whom a node meets next. Each meeting halves the earlier ones.
type likelihoods struct {
	version int64
	of      map[int]float64
}

type maxPropLink struct {
	to    *maxPropNode
	until time.Duration
	queue []int
}

func playMaxProp(t *trace.Trace, load []trace.Message, o Options) *Report {
	if o.Until == 0 {
		_, o.Until = t.Span()
	}
	m := maxProp{player: &player{World: NewWorld(0), o: o, trace: t.Window(o.From, o.Until)}}
	for i, msg := range load {
		if !o.sends(i, msg) {
			continue
		}
		msg.TTL = cmp.Or(msg.TTL, o.TTL)
		id := len(m.letters)
		m.letters = append(m.letters, &Letter{Message: msg, Arrived: trace.Never})
		m.After(msg.At, func() { m.store(m.nodes[msg.From], id, 0) })
	}
	for i := range t.Names {
		m.nodes = append(m.nodes, &maxPropNode{
			index: i, hops: map[int]int{}, acked: map[int]bool{}, known: make([]bool, len(m.letters)), meetings: make([]likelihoods, len(t.Names)),
		})
	}
	for _, c := range m.trace.Contacts {
		m.After(c.Up, func() { m.meet(m.nodes[c.A], m.nodes[c.B], c.Down) })
	}
	for m.Next(o.Until) {
	}
	return m.report()
}

func (m *maxProp) expired(id int) bool { return m.now > m.letters[id].At+m.letters[id].TTL }

func (m *maxProp) meet(a, b *maxPropNode, until time.Duration) {
	capacity := int64((until - m.now).Seconds() * float64(m.o.Rate))
	ways := [][2]*maxPropNode{{a, b}, {b, a}}
	for _, way := range ways {
		way[0].met(way[1], capacity)
		for id := range way[0].acked {
			if m.expired(id) {
				delete(way[0].acked, id)
			} else {
				way[1].acknowledge(id)
			}
		}
	}
	for _, way := range ways {
		way[0].links = append(way[0].links, &maxPropLink{way[1], until, m.queue(way[0], way[1], capacity)})
		m.send(way[0])
	}
}

// met updates the node's likelihoods, and tells the peer all that it knows.
func (n *maxPropNode) met(peer *maxPropNode, capacity int64) {
	n.contacts, n.capacity = n.contacts+1, n.capacity+capacity
	next := map[int]float64{peer.index: 0.5}
	for i, p := range n.meetings[n.index].of {
		next[i] += p / 2
	}
	n.meetings[n.index] = likelihoods{n.contacts, next}
	for i, l := range n.meetings {
		if l.version > peer.meetings[i].version {
			peer.meetings[i] = l
		}
	}
}

func (n *maxPropNode) acknowledge(id int) {
	n.acked[id], n.known[id] = true, true
	delete(n.hops, id)
}

// queue orders what a peer lacks: its own messages, then an average contact's worth of those
// with the fewest hops, then the others by the cost of their path.
func (m *maxProp) queue(n, peer *maxPropNode, capacity int64) (list []int) {
	var total int64
	maps.DeleteFunc(n.hops, func(id, _ int) bool { return m.expired(id) })
	for id := range n.hops {
		if !peer.known[id] {
			list, total = append(list, id), total+int64(m.letters[id].Size)
		}
	}
	rank := func(id int) int {
		if m.letters[id].To == peer.index {
			return -1
		}
		return n.hops[id]
	}
	slices.SortFunc(list, func(a, b int) int { return cmp.Or(rank(a)-rank(b), a-b) })
	rest := list
	for head := n.capacity / n.contacts; len(rest) > 0 && (head > 0 || rank(rest[0]) < 0); rest = rest[1:] {
		head -= int64(m.letters[rest[0]].Size)
	}
	if len(rest) > 1 && total > capacity { // otherwise all get through
		cost := peer.costs()
		slices.SortStableFunc(rest, func(a, b int) int { return cmp.Compare(cost[m.letters[a].To], cost[m.letters[b].To]) })
	}
	return list
}

// costs returns for each destination the least sum of the chances that a hop does not happen.
func (n *maxPropNode) costs() []float64 {
	cost := slices.Repeat([]float64{math.Inf(1)}, len(n.meetings))
	cost[n.index] = 0
	for open := []int{n.index}; len(open) > 0; open = open[1:] {
		for i, p := range n.meetings[open[0]].of {
			if c := cost[open[0]] + 1 - p; c < cost[i] {
				cost[i], open = c, append(open, i)
			}
		}
	}
	return cost
}

func (m *maxProp) store(n *maxPropNode, id, hops int) {
	n.hops[id], n.known[id] = hops, true
	for _, l := range n.links {
		l.queue = append(l.queue, id)
	}
	m.send(n)
}

func (m *maxProp) send(n *maxPropNode) {
	n.links = slices.DeleteFunc(n.links, func(l *maxPropLink) bool { return l.until <= m.now })
	for _, l := range n.links {
		for ; !n.sending && len(l.queue) > 0; l.queue = l.queue[1:] {
			if hops, held := n.hops[l.queue[0]]; held && !l.to.known[l.queue[0]] {
				m.transfer(n, l, l.queue[0], hops)
			}
		}
	}
}

func (m *maxProp) transfer(n *maxPropNode, l *maxPropLink, id, hops int) {
	letter := m.letters[id]
	need := time.Duration(letter.Size) * time.Second / time.Duration(m.o.Rate)
	took := min(need, l.until-m.now)
	m.Count.Bytes += int64(took) * m.o.Rate / int64(time.Second)
	n.sending, l.to.known[id] = true, true
	m.After(took, func() {
		switch n.sending = false; {
		case l.to.acked[id]:
		case took < need:
			l.to.known[id] = false
		case letter.To == l.to.index:
			letter.Arrived = m.now
			n.acknowledge(id)
			l.to.acknowledge(id)
		default:
			m.store(l.to, id, hops+1)
		}
		m.send(n)
	})
}
