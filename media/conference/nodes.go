package conference

import (
	"bytes"
	"slices"
	"time"

	"outrider/media/cascade"
	"outrider/mesh/identity"
)

// A far node is another one with somebody in the conference.
type far struct {
	boot   uint32
	have   uint64
	heard  time.Time
	asked  time.Time
	seats  map[identity.UserID]*claim
	orders map[identity.UserID]order // that do not hold yet: this node may not know their maker so far
}

// say seals a word for one node, or for all. One that is not sent leaves a gap, which is asked for.
func (m *meeting) say(to identity.NodeID, w word) bool {
	w.Boot = m.boot
	plain, err := identity.Marshal(w)
	if err != nil {
		return false
	}
	self := m.manager.cfg.Bus.Self()
	return m.bus.Send(cascade.Frame{Class: cascade.Control, To: to, Data: identity.Seal(m.key, plain, self[:])}) == nil
}

func (m *meeting) sayAll(to identity.NodeID, words []word) {
	for _, w := range words {
		if !m.say(to, w) {
			return
		}
	}
}

// tell says what is new here to all other nodes, or only that this one lives.
func (m *meeting) tell(now time.Time) {
	if len(m.ways) > 0 {
		m.sayAll(identity.NodeID{}, m.log.since(m.log.told))
	}
	m.log.told, m.beaten = m.log.count, now
}

// reached takes the nodes that are in reach now. A new one is told all at once.
func (m *meeting) reached(now time.Time, ways []cascade.Way) {
	old := m.ways
	m.ways = make(map[identity.NodeID]cascade.Way, len(ways))
	for _, w := range ways {
		m.ways[w.Node] = w
		if _, known := old[w.Node]; !known {
			from := m.log.count // who is back after a cut asks for what it has missed
			if m.nodes[w.Node] == nil && len(m.log.entries) <= entriesPerWord {
				from = 0
			}
			m.sayAll(w.Node, m.log.since(from))
		}
	}
	m.review(now)
}

// heard takes a frame of another node. Who does not know the secret is not heard.
func (m *meeting) heard(now time.Time, f cascade.Frame) {
	plain, err := identity.Open(m.key, f.Data, f.Origin[:])
	if err != nil || f.Origin == m.manager.cfg.Bus.Self() {
		return
	}
	w, err := parseWord(plain)
	n := m.nodes[f.Origin]
	if err != nil || n == nil && len(m.nodes) >= maxNodes {
		return
	}
	changed := n == nil || n.boot != w.Boot
	if changed {
		n = &far{boot: w.Boot, seats: map[identity.UserID]*claim{}, orders: map[identity.UserID]order{}}
		m.nodes[f.Origin] = n
	}
	n.heard = now
	switch {
	case w.From > n.have && now.Sub(n.asked) >= beat/4:
		n.asked = now
		m.say(f.Origin, word{Ask: &n.have})
	case w.From <= n.have && w.To > n.have:
		n.have, changed = w.To, true
		for _, e := range w.Entries {
			m.take(f.Origin, n, e)
		}
	}
	if w.Ask != nil {
		m.sayAll(f.Origin, m.log.since(*w.Ask))
	}
	if changed {
		m.review(now)
	}
	if from := m.seated[w.Sender]; from != nil && from.node == f.Origin {
		for _, p := range w.Boxes {
			m.deliver(w.Sender, p)
		}
	}
}

func (m *meeting) take(node identity.NodeID, n *far, e entry) {
	user := identity.UserID(e.User)
	old := n.seats[user]
	switch {
	case e.Order != nil:
		if len(n.orders) < maxSeats {
			n.orders[user] = *e.Order
			m.obey(n)
		}
	case e.Seat == nil:
		delete(n.seats, user)
		if e.Last {
			m.owing = nil
		}
	case old != nil && bytes.Equal(old.Proof, e.Seat.Proof):
		old.Flags = e.Seat.Flags
	case old != nil || len(n.seats) < maxSeats:
		c := &claim{seat: *e.Seat, user: user, node: node, number: numberOf(e.Seat.Key)}
		if !m.judge(c) && !m.member(user) {
			m.learnRoom() // they may have been added a moment ago
			m.judge(c)
		}
		n.seats[user] = c
	}
}

// obey takes on those orders of a node that a moderator has signed, and tells them on:
// they outlive their maker's node.
func (m *meeting) obey(n *far) {
	for about, o := range n.orders {
		if o.beats(m.orders[about]) {
			by, ok := m.witness.Voucher(o.statement(m.id, about), o.Proof)
			if !ok || !m.moderates(by) || o.Verb == Remove && m.moderates(about) {
				continue
			}
			m.orders[about] = o
			m.log.put(about, entry{Order: &o})
		}
		delete(n.orders, about)
	}
}

// carry takes boxes of a page here to the pages they are for.
func (m *meeting) carry(from Number, boxes []Box) {
	abroad := map[identity.NodeID][]post{}
	for _, b := range boxes {
		p := post{To: b.Seat, Data: b.Data}
		if to := m.seated[b.Seat]; to != nil && to.page == nil {
			abroad[to.node] = append(abroad[to.node], p)
		} else {
			m.deliver(from, p)
		}
	}
	for node, posts := range abroad {
		for part := range slices.Chunk(posts, boxesPerWord) {
			m.say(node, word{Sender: from, Boxes: part}) // a page asks for a key that it lacks
		}
	}
}

func (m *meeting) deliver(from Number, p post) {
	if to := m.seated[p.To]; to != nil && to.page != nil && len(to.page.boxes) < 2*maxSeats {
		to.page.boxes = append(to.page.boxes, Box{from, p.Data})
		to.page.wake()
	}
}
