package week

import (
	"slices"

	"outrider/mesh/identity"
)

// A load is what a path has to carry.
type load int

const (
	textLoad  load = iota
	flashLoad      // within flashBound
	fileLoad
)

// usable tells whether a node can take mail. One whose clock has been wrong must do so once its date is confirmed.
func (m *model) usable(h *host) bool {
	return h.running() != nil && !h.belowFloor() && (!h.wrongClock || m.met)
}

// adjacent tells whether a load can cross directly between two nodes now.
func (m *model) adjacent(a, b *host, what load) bool {
	g := m.geo
	switch {
	case !m.usable(a) || !m.usable(b) || what == fileLoad && b.full():
		return false
	case a.side == b.side || g.joins(byLink, a, b) || g.joins(byChannel, a, b):
		return true
	}
	return g.joins(byCore, a, b) && !g.coreFull || g.joins(byUSB, a, b) && what != flashLoad || g.joins(byPacket, a, b) && what == textLoad
}

// reaches tells whether a working path exists between two people's nodes.
func (m *model) reaches(from, to *user, what load) bool {
	found := []*host{from.host}
	for i := 0; i < len(found); i++ {
		for _, h := range m.hosts {
			if !slices.Contains(found, h) && m.adjacent(found[i], h, what) {
				found = append(found, h)
			}
		}
	}
	return m.usable(from.host) && slices.Contains(found, to.host)
}

// inTouch tells whether two people are logged in and a way between them works.
func (m *model) inTouch(a, b *user, what load) bool {
	return a.token != "" && b.token != "" && m.reaches(a, b, what) && !m.awaitsAdmin(a, what) && !m.awaitsAdmin(b, what)
}

// awaitsAdmin tells whether a person's new keys have expired, and no admin who could confirm them is within reach.
func (m *model) awaitsAdmin(u *user, what load) bool {
	return u.view.expired && !slices.ContainsFunc(m.users[:admins], func(admin *user) bool { return m.reaches(u, admin, what) })
}

// united tells whether everybody who has a node is in touch.
func (m *model) united() bool {
	apart := func(u *user) bool { return !u.lost && !m.inTouch(m.users[0], u, textLoad) }
	relay := m.users[archiver]
	return !slices.ContainsFunc(m.writers, apart) && (relay.started == 0 || !apart(relay))
}

// due tells whether a message must reach a person over the ways that work now.
func (m *model) due(l *mail, to *user, what load) bool {
	what = l.load(what)
	switch {
	case l.over():
		return false
	case m.met:
		return true
	case !l.repeatable() || l.damaged[l.by] || !m.inTouch(l.by, to, what):
		return false
	case m.needsArchive() && l.waited && !m.inTouch(l.by, m.users[archiver], what):
		return false
	}
	return !l.inRoom || m.knowsRoom(l, to, what)
}

// repeatable tells whether the sender still has the message, and the right to send it.
// Otherwise its only copy can be on any node.
func (l *mail) repeatable() bool { return !l.by.forgot(l.at) && l.by.revocation == nil }

// needsArchive tells whether the network refuses to send without the archive's keys.
func (m *model) needsArchive() bool { return m.archived != nil && m.preset == identity.PresetOpsec }

// knowsRoom tells whether a reader has the room with a message's sender in it, or can get it from its creator.
func (m *model) knowsRoom(l *mail, to *user, what load) bool {
	if to.view.hasMember(to) && to.view.hasMember(l.by) {
		return true
	}
	creator := m.created.by
	return m.steady(creator) && m.steady(l.by) && m.inTouch(creator, to, what)
}
