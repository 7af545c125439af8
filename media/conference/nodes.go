package conference

import (
	"bytes"
	"slices"
	"time"

	"outrider/media/cascade"
	"outrider/mesh/identity"
)

// A remoteNode holds what another node has announced about the conference: its seats
// (participants' sessions) and its orders (moderation commands).
type remoteNode struct {
	boot      uint32 // random; changes when the node rejoins
	have      uint64 // number of the last change received from the node's log
	lastHeard time.Time
	lastAsked time.Time // when missing changes were last requested
	seats     map[identity.UserID]*claim
	orders    map[identity.UserID]order // not accepted yet, because this node may not yet know their signer as a moderator
}

// send encrypts a message and sends it to one node, or to all if dest is zero. It reports
// whether the bus accepted the message. A dropped message leaves a gap, which the recipient
// then requests.
func (m *meeting) send(dest identity.NodeID, w controlMessage) bool {
	w.Boot = m.boot
	plain, err := identity.Marshal(w)
	if err != nil {
		return false
	}
	self := m.manager.cfg.Bus.Self()
	return m.bus.Send(cascade.Frame{Class: cascade.Control, To: dest, Data: identity.Seal(m.key, plain, self[:])}) == nil
}

func (m *meeting) sendAll(to identity.NodeID, words []controlMessage) {
	for _, w := range words {
		if !m.send(to, w) {
			return
		}
	}
}

// broadcastChanges sends this node's new log entries to all other nodes, or a heartbeat if there
// are none.
func (m *meeting) broadcastChanges(now time.Time) {
	if len(m.ways) > 0 {
		m.sendAll(identity.NodeID{}, m.log.since(m.log.broadcast))
	}
	m.log.broadcast, m.lastBroadcast = m.log.count, now
}

// handleReach records which nodes are reachable. A newly reachable node is sent the whole log if
// the node is unknown and the log fits into one message, and a heartbeat otherwise.
func (m *meeting) handleReach(now time.Time, ways []cascade.Way) {
	old := m.ways
	m.ways = make(map[identity.NodeID]cascade.Way, len(ways))
	for _, w := range ways {
		m.ways[w.Node] = w
		if _, known := old[w.Node]; !known {
			from := m.log.count // on a heartbeat, the node requests the changes that it lacks
			if m.nodes[w.Node] == nil && len(m.log.entries) <= entriesPerMessage {
				from = 0
			}
			m.sendAll(w.Node, m.log.since(from))
		}
	}
	m.review(now)
}

// handleFrame processes a control frame from another node. It ignores frames that were not
// encrypted with the conference's key.
func (m *meeting) handleFrame(now time.Time, f cascade.Frame) {
	plain, err := identity.Open(m.key, f.Data, f.Origin[:])
	if err != nil || f.Origin == m.manager.cfg.Bus.Self() {
		return
	}
	w, err := parseMessage(plain)
	n := m.nodes[f.Origin]
	if err != nil || n == nil && len(m.nodes) >= maxNodes {
		return
	}
	changed := n == nil || n.boot != w.Boot
	if changed {
		n = &remoteNode{boot: w.Boot, seats: map[identity.UserID]*claim{}, orders: map[identity.UserID]order{}}
		m.nodes[f.Origin] = n
	}
	n.lastHeard = now
	switch {
	case w.From > n.have && now.Sub(n.lastAsked) >= heartbeatInterval/4:
		n.lastAsked = now
		m.send(f.Origin, controlMessage{Ask: &n.have})
	case w.From <= n.have && w.To > n.have:
		n.have, changed = w.To, true
		for _, e := range w.Entries {
			m.applyEntry(f.Origin, n, e)
		}
	}
	if w.Ask != nil {
		m.sendAll(f.Origin, m.log.since(*w.Ask))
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

// applyEntry applies one entry of another node's log.
func (m *meeting) applyEntry(node identity.NodeID, n *remoteNode, e entry) {
	user := identity.UserID(e.User)
	old := n.seats[user]
	switch {
	case e.Order != nil:
		if len(n.orders) < maxSeats {
			n.orders[user] = *e.Order
			m.acceptOrders(n)
		}
	case e.Seat == nil:
		delete(n.seats, user)
		if e.Last {
			m.endDuty = nil
		}
	case old != nil && bytes.Equal(old.Proof, e.Seat.Proof):
		old.Flags = e.Seat.Flags
	case old != nil || len(n.seats) < maxSeats:
		c := &claim{seat: *e.Seat, user: user, node: node, number: numberOf(e.Seat.Key)}
		if !m.validate(c) && !m.isMember(user) {
			m.refreshRoom() // the user may just have been added
			m.validate(c)
		}
		n.seats[user] = c
	}
}

// acceptOrders adopts those pending orders of n that a moderator has signed. It adds them to this
// node's log, so that they stay in force after the moderator's node has left.
func (m *meeting) acceptOrders(n *remoteNode) {
	for about, o := range n.orders {
		if o.supersedes(m.orders[about]) {
			by, ok := m.verifier.Voucher(o.statement(m.id, about), o.Proof)
			if !ok || !m.moderates(by) || o.Verb == Remove && m.moderates(about) {
				continue
			}
			m.orders[about] = o
			m.log.put(about, entry{Order: &o})
		}
		delete(n.orders, about)
	}
}

// routeBoxes sends a local browser's boxes (encrypted keys) to their recipients on this and
// other nodes.
func (m *meeting) routeBoxes(from Number, boxes []Box) {
	byNode := map[identity.NodeID][]post{}
	for _, b := range boxes {
		p := post{To: b.Seat, Data: b.Data}
		if to := m.seated[b.Seat]; to != nil && to.page == nil {
			byNode[to.node] = append(byNode[to.node], p)
		} else {
			m.deliver(from, p)
		}
	}
	for node, posts := range byNode {
		for part := range slices.Chunk(posts, boxesPerMessage) {
			m.send(node, controlMessage{Sender: from, Boxes: part}) // if this is lost, the recipient requests the missing key
		}
	}
}

// deliver queues a box for a local browser. It drops the box if the seat is gone or its queue is
// full.
func (m *meeting) deliver(from Number, p post) {
	if to := m.seated[p.To]; to != nil && to.page != nil && len(to.page.boxes) < 2*maxSeats {
		to.page.boxes = append(to.page.boxes, Box{from, p.Data})
		to.page.wake()
	}
}
