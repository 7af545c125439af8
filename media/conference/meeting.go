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

// A meeting is one conference as this node sees it. The manager's lock guards it.
type meeting struct {
	Meeting
	manager *Manager
	id      media.CallID
	key     [32]byte
	began   time.Time // by the host's clock
	video   bool

	witness User                     // of this node: what they know of devices and of the room counts
	room    map[identity.UserID]bool // members; true for moderators
	learnt  time.Time
	pages   map[identity.UserID]*claim // the seats of this node
	orders  map[identity.UserID]order

	bus    *cascade.Member
	boot   uint32
	log    log
	beaten time.Time
	ways   map[identity.NodeID]cascade.Way
	nodes  map[identity.NodeID]*far
	lost   time.Time // when a node with somebody who speaks fell silent

	// What review has found.
	seated    map[Number]*claim
	people    map[Number]Person
	listeners int
	noGuests  bool
	rights    map[identity.UserID]Rights
	span      []identity.NodeID

	met     map[identity.UserID]bool
	invited []identity.Conversation // by the host here, and not told of an end yet
	owing   *debt
	until   time.Time // without a seat here, it is closed then
}

// A claim is a seat that some node tells of.
type claim struct {
	seat
	user   identity.UserID
	node   identity.NodeID
	number Number
	signed bool // its proof and its pass were good
	valid  bool // and so are its device and its user now
	policy Policy
	page   *page // nil on another node
}

func (m *meeting) member(user identity.UserID) bool {
	_, ok := m.room[user]
	return ok || m.Room.IsZero()
}

func (m *meeting) moderates(user identity.UserID) bool {
	return m.room[user] || user == m.Host && m.member(user)
}

// learnRoom asks the witness who is in the room, some times in a second at most.
func (m *meeting) learnRoom() {
	if m.Room.IsZero() || time.Since(m.learnt) < tick/4 {
		return
	}
	m.learnt = time.Now()
	if room, err := m.witness.Room(m.Room); err == nil {
		m.room = room
	}
}

// judge looks at a seat's proofs, its device, its user's right to be here and their policy.
func (m *meeting) judge(c *claim) bool {
	if !c.signed {
		by, ok := m.witness.Voucher(c.statement(m.id, c.node), c.Proof)
		if c.signed = ok && by == c.user; c.signed && m.Room.IsZero() && c.user != m.Host {
			by, ok = m.witness.Voucher(passStatement(m.id, c.user), c.Pass)
			c.signed = ok && by == m.Host
		}
	}
	_, known := m.witness.Owner(c.Proof)
	c.valid = c.signed && known && m.member(c.user) && (!c.Speaks || !m.Broadcast || m.moderates(c.user))
	c.policy = m.manager.cfg.Policy(c.user)
	return c.valid
}

func (m *meeting) claims() []*claim {
	all := slices.Collect(maps.Values(m.pages))
	for _, n := range m.nodes {
		all = slices.AppendSeq(all, maps.Values(n.seats))
	}
	return all
}

// barred says why a seat does not count, or nothing.
func (m *meeting) barred(c *claim) string {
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

// review finds who is in, by rules that give the same on every node, and tells
// pages, forwarder and other nodes what follows.
func (m *meeting) review(now time.Time) {
	all := m.claims()
	slices.SortFunc(all, func(a, b *claim) int { return cmp.Or(cmp.Compare(a.At, b.At), bytes.Compare(a.Proof, b.Proof)) })
	m.noGuests = slices.ContainsFunc(all, func(c *claim) bool { return c.policy.NoGuests && !c.policy.Guest && m.barred(c) == "" })
	newest := make(map[identity.UserID]*claim, len(all))
	for _, c := range all {
		if m.barred(c) == "" {
			newest[c.user] = c
		}
	}
	m.seated = make(map[Number]*claim, len(all))
	places := map[bool]int{true: MaxSpeakers, false: MaxListeners}
	out := map[*claim]string{}
	for _, c := range all {
		switch why := m.barred(c); {
		case why != "":
			out[c] = why
		case newest[c.user] != c:
			out[c] = OverMoved
		case places[c.Speaks] == 0 || m.seated[c.number] != nil:
			out[c] = OverFull
		default:
			places[c.Speaks]--
			m.seated[c.number], m.met[c.user] = c, true
		}
	}
	m.listeners = MaxListeners - places[false]
	for c, why := range out {
		if c.page != nil {
			m.unseat(now, c, why)
		}
	}
	m.show()
	m.restrict()
	if m.log.told != m.log.count {
		m.tell(now)
	}
}

// show wakes the pages for which something has changed. Listeners see only who speaks.
func (m *meeting) show() {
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
	dark := c.policy.NoVideo || !c.Speaks
	return Rights{Mute: !c.Speaks || m.orders[c.user].Verb == Hush, NoCamera: dark, NoScreen: dark, Blind: c.policy.NoVideo, TCPOnly: c.policy.TCPOnly}
}

// restrict holds everybody to their rights here, whatever their own node does.
func (m *meeting) restrict() {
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

// unseat ends a seat of this node. The caller reviews.
func (m *meeting) unseat(now time.Time, c *claim, why string) {
	delete(m.pages, c.user)
	if m.seated[c.number] == c {
		delete(m.seated, c.number)
	}
	c.page.over = why
	c.page.wake()
	m.manager.cfg.Forwarder.Leave(m.id, c.user)
	m.log.put(c.user, entry{Last: m.account(now, c, why)})
	m.until = now.Add(linger)
	if m.witness.ID() == c.user {
		for _, other := range m.pages {
			m.witness = other.page.user
			break
		}
	}
	m.manager.cfg.Seated(c.user, m.id, false)
}

// look does what time asks for. It returns false when the meeting is over here.
func (m *meeting) look(now time.Time) bool {
	for id, n := range m.nodes {
		if now.Sub(n.heard) < silence {
			continue
		}
		delete(m.nodes, id)
		for _, c := range n.seats {
			if c.valid && c.Speaks {
				m.lost = now
			}
		}
	}
	m.learnRoom()
	for _, c := range m.claims() {
		m.judge(c)
	}
	for _, n := range m.nodes {
		m.obey(n)
	}
	for _, c := range m.pages {
		if now.Sub(c.page.asked) >= media.LostTime {
			m.unseat(now, c, OverLost)
		} else if m.manager.cfg.Forwarder.Thin(m.id, c.user) != c.page.thin {
			c.page.wake()
		}
	}
	m.review(now)
	if now.Sub(m.beaten) >= beat-tick/2 {
		m.tell(now)
	}
	return len(m.pages) > 0 || now.Before(m.until)
}
