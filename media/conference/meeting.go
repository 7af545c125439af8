package conference

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"time"

	"outrider/media"
	"outrider/media/cascade"
	"outrider/mesh/identity"
)

// A meeting is this node's state of one conference. A seat is one participant's session, and a
// page is the local browser that holds a seat. The manager's lock guards the meeting.
type meeting struct {
	Meeting
	manager *Manager
	id      media.CallID
	key     [32]byte  // encrypts the messages between nodes
	began   time.Time // by the node's clock
	since   time.Time // the same moment by the monotonic clock
	video   bool

	verifier   User                     // the local user whose view of devices and of the room validates seats
	room       map[identity.UserID]bool // members; true for moderators
	roomReadAt time.Time
	pages      map[identity.UserID]*claim // the seats of this node
	orders     map[identity.UserID]order  // the moderation command in force for each user

	bus           *cascade.Member
	boot          uint32 // random; tells other nodes when this node has rejoined
	log           log    // this node's announcements to the others
	lastBroadcast time.Time
	ways          map[identity.NodeID]cascade.Way // routes to the other nodes of the topic
	nodes         map[identity.NodeID]*remoteNode // what those nodes have announced
	speakerLostAt time.Time                       // when a node with a speaker last timed out

	// Results of the method review.
	seated    map[Number]*claim // the admitted seats
	people    map[Number]Person
	listeners int
	noGuests  bool
	rights    map[identity.UserID]Rights
	span      []identity.NodeID // other nodes that have an admitted seat

	everSeated map[identity.UserID]bool // all users who have been admitted at some time
	invited    []identity.Conversation  // conversations that this node invited and that still need an end record
	endDuty    *endRecordDuty           // set if this node may have to write the end record
	closeAt    time.Time                // when the meeting is closed if it has no local seat
}

// A claim is a seat that this or another node has announced, with the result of its validation.
type claim struct {
	seat
	user   identity.UserID
	node   identity.NodeID
	number Number
	signed bool // the device's signature and the host's invitation have been verified
	valid  bool // signed, and the device and the user are currently allowed
	policy Policy
	page   *page // nil for a seat on another node
}

// isMember reports whether user belongs to the conference's room. Without a room it is always true.
func (m *meeting) isMember(user identity.UserID) bool {
	_, ok := m.room[user]
	return ok || m.Room.IsZero()
}

func (m *meeting) moderates(user identity.UserID) bool {
	return m.room[user] || user == m.Host && m.isMember(user)
}

// refreshRoom reads the room's members from the verifier, at most four times per tick.
func (m *meeting) refreshRoom() {
	if m.Room.IsZero() || time.Since(m.roomReadAt) < tick/4 {
		return
	}
	m.roomReadAt = time.Now()
	if room, err := m.verifier.Room(m.Room); err == nil {
		m.room = room
	}
}

// validate checks a seat's signatures, its device and its user's membership, and reads the user's
// policy. It stores the results in c and returns c.valid.
func (m *meeting) validate(c *claim) bool {
	if !c.signed {
		by, ok := m.verifier.Voucher(c.statement(m.id, c.node), c.Proof)
		c.signed = ok && by == c.user
		if c.signed && m.Room.IsZero() && c.user != m.Host {
			by, ok = m.verifier.Voucher(passStatement(m.id, c.user), c.Pass)
			c.signed = ok && by == m.Host
		}
	}
	_, known := m.verifier.Owner(c.Proof)
	c.valid = c.signed && known && m.isMember(c.user) && (!c.Speaks || !m.Broadcast || m.moderates(c.user))
	c.policy = m.manager.cfg.Policy(c.user)
	return c.valid
}

// claims returns the announced seats of all nodes.
func (m *meeting) claims() []*claim {
	all := slices.Collect(maps.Values(m.pages))
	for _, n := range m.nodes {
		all = slices.AppendSeq(all, maps.Values(n.seats))
	}
	return all
}

// exclusionReason returns the Over value that excludes a seat, or "" if none does.
func (m *meeting) exclusionReason(c *claim) string {
	switch {
	case m.orders[identity.UserID{}].Verb == End:
		return OverEnded
	case !c.valid || m.orders[c.user].Verb == Remove:
		return OverRemoved
	case c.policy.NoAudio, c.policy.Guest && (m.noGuests || c.policy.NoGuests):
		return OverPolicy
	}
	return ""
}

// review decides which seats are admitted, by rules that give the same result on every node. It
// then updates the browsers, the forwarder and the other nodes.
func (m *meeting) review(now time.Time) {
	all := m.claims()
	slices.SortFunc(all, func(a, b *claim) int { return cmp.Or(cmp.Compare(a.At, b.At), bytes.Compare(a.Proof, b.Proof)) })
	m.noGuests = slices.ContainsFunc(all, func(c *claim) bool { return c.policy.NoGuests && !c.policy.Guest && m.exclusionReason(c) == "" })
	newest := make(map[identity.UserID]*claim, len(all))
	for _, c := range all {
		if m.exclusionReason(c) == "" {
			newest[c.user] = c
		}
	}
	m.seated = make(map[Number]*claim, len(all))
	vacancies := map[bool]int{true: MaxSpeakers, false: MaxListeners} // by seat.Speaks
	out := map[*claim]string{}
	for _, c := range all {
		switch why := m.exclusionReason(c); {
		case why != "":
			out[c] = why
		case newest[c.user] != c:
			out[c] = OverMoved
		case vacancies[c.Speaks] == 0 || m.seated[c.number] != nil:
			out[c] = OverFull
		default:
			vacancies[c.Speaks]--
			m.seated[c.number], m.everSeated[c.user] = c, true
		}
	}
	m.listeners = MaxListeners - vacancies[false]
	for c, why := range out {
		if c.page != nil {
			m.unseat(now, c, why)
		}
	}
	m.updatePeople()
	m.updateForwarder()
	if m.log.broadcast != m.log.count {
		m.broadcastChanges(now)
	}
}

// updatePeople rebuilds the participant list and wakes the browsers that have news. Listeners of a
// broadcast see only the speakers.
func (m *meeting) updatePeople() {
	people := make(map[Number]Person, len(m.seated))
	for number, c := range m.seated {
		p := Person{
			Seat: number, User: c.user, Key: [media.KeySize]byte(c.Key), Flags: c.Flags, Speaks: c.Speaks,
			Moderator: m.moderates(c.user), Hushed: m.orders[c.user].Verb == Hush, Away: c.page == nil && !m.ways[c.node].Voice(),
		}
		if c.policy.NoVideo {
			p.Flags &^= Camera | Screen
		}
		people[number] = p
	}
	changed := map[bool]bool{} // by whether they speak
	for _, pair := range [][2]map[Number]Person{{people, m.people}, {m.people, people}} {
		for number, p := range pair[0] {
			changed[p.Speaks] = changed[p.Speaks] || pair[1][number] != p
		}
	}
	m.people = people
	for _, c := range m.pages {
		if changed[true] || changed[false] && c.Speaks || c.policy != c.page.policy {
			c.page.wake()
		}
	}
}

func (m *meeting) rightsOf(c *claim) Rights {
	noVideo := c.policy.NoVideo || !c.Speaks
	return Rights{Mute: !c.Speaks || m.orders[c.user].Verb == Hush, NoCamera: noVideo, NoScreen: noVideo, Blind: c.policy.NoVideo, TCPOnly: c.policy.TCPOnly}
}

// updateForwarder passes everyone's rights and the list of nodes to the forwarder. Rights are
// enforced for remote participants too, whatever their own node does. Former participants lose all
// rights.
func (m *meeting) updateForwarder() {
	want := make(map[identity.UserID]Rights, len(m.rights))
	for user := range m.rights {
		want[user] = Rights{Mute: true, NoCamera: true, NoScreen: true, Blind: true}
	}
	nodes := map[identity.NodeID]bool{}
	for _, c := range m.seated {
		want[c.user] = m.rightsOf(c)
		if c.page == nil {
			nodes[c.node] = true
		}
	}
	for user, r := range want {
		if old, ok := m.rights[user]; !ok || old != r {
			m.manager.cfg.Forwarder.Restrict(m.id, user, r)
		}
	}
	m.rights = want
	if span := slices.SortedFunc(maps.Keys(nodes), identity.NodeID.Compare); !slices.Equal(span, m.span) {
		m.span = span
		m.manager.cfg.Forwarder.Span(m.id, span)
	}
}

// unseat ends a seat on this node. The caller must call review afterwards.
func (m *meeting) unseat(now time.Time, c *claim, why string) {
	delete(m.pages, c.user)
	if m.seated[c.number] == c {
		delete(m.seated, c.number)
	}
	c.page.over = why
	c.page.wake()
	m.manager.cfg.Forwarder.Leave(m.id, c.user)
	m.log.put(c.user, entry{Last: m.recordDeparture(now, c, why)})
	m.closeAt = now.Add(linger)
	if m.verifier.ID() == c.user {
		for _, other := range m.pages {
			m.verifier = other.page.user
			break
		}
	}
	m.manager.cfg.Seated(c.user, m.id, false)
}

// maintain does the periodic work: it drops silent nodes and browsers, validates all seats again
// and sends the heartbeat. It returns false when this node should close the meeting.
func (m *meeting) maintain(now time.Time) bool {
	for id, n := range m.nodes {
		if now.Sub(n.lastHeard) < silence {
			continue
		}
		delete(m.nodes, id)
		for _, c := range n.seats {
			if c.valid && c.Speaks {
				m.speakerLostAt = now
			}
		}
	}
	m.refreshRoom()
	for _, c := range m.claims() {
		m.validate(c)
	}
	for _, n := range m.nodes {
		m.acceptOrders(n)
	}
	for _, c := range m.pages {
		if now.Sub(c.page.lastPoll) >= media.LostTime {
			m.unseat(now, c, OverLost)
		} else if m.manager.cfg.Forwarder.Thin(m.id, c.user) != c.page.thin {
			c.page.wake()
		}
	}
	m.review(now)
	if now.Sub(m.lastBroadcast) >= heartbeatInterval-tick/2 {
		m.broadcastChanges(now)
	}
	return len(m.pages) > 0 || now.Before(m.closeAt)
}
