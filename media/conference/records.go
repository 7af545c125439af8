package conference

import (
	"slices"
	"time"

	"outrider/media"
	"outrider/mesh/identity"
)

// A debt is the record of the end, which falls to this node if those who seem to
// stay are leaving in the same moment.
type debt struct {
	user   User
	rivals []identity.NodeID
}

// A chore is a record to be written once the manager's lock is free.
type chore struct {
	user   User
	in     identity.Conversation
	record Record
}

// speaking returns the nodes of those who are in and may speak.
func (m *meeting) speaking() (nodes []identity.NodeID) {
	for _, c := range m.seated {
		if c.Speaks {
			nodes = append(nodes, c.node)
		}
	}
	return nodes
}

// account writes the records that follow from somebody's leaving, and tells
// whether they were the last. A conference is over when nobody is left to speak.
func (m *meeting) account(now time.Time, c *claim, why string) (last bool) {
	if !c.Speaks || why == OverMoved || why == OverEnded || why == OverFull || why == OverRemoved || !m.met[c.user] {
		return false
	}
	if others := m.speaking(); len(others) > 0 {
		m.owing = &debt{c.page.user, others}
		if c.user == m.Host && m.Room.IsZero() {
			m.conclude(c.page.user, func(in identity.Conversation) bool { return !m.met[in.User()] })
		}
		return false
	}
	m.owing = nil
	if c.user != m.Host && now.Sub(m.lost) < time.Minute {
		return false // beyond the cut it may go on
	}
	m.finish(c.page.user)
	return true
}

// finish writes the end to all whom the user owes it. Who has looked into an empty conference owes none.
func (m *meeting) finish(u User) {
	switch {
	case !m.Room.IsZero() && len(m.met) > 1:
		m.invited = []identity.Conversation{m.Room}
	case m.Room.IsZero() && u.ID() != m.Host && len(m.met) > 1:
		m.end(u, identity.With(m.Host), true)
		return
	case m.Room.IsZero() && u.ID() == m.Host:
		for user := range m.met {
			if in := identity.With(user); user != m.Host && !slices.Contains(m.invited, in) {
				m.invited = append(m.invited, in)
			}
		}
	}
	m.conclude(u, func(identity.Conversation) bool { return true })
}

func (m *meeting) conclude(u User, which func(identity.Conversation) bool) {
	m.invited = slices.DeleteFunc(m.invited, func(in identity.Conversation) bool {
		if !which(in) {
			return false
		}
		m.end(u, in, len(m.met) > 1 && (in == m.Room || m.met[in.User()]))
		return true
	})
}

func (m *meeting) end(u User, in identity.Conversation, came bool) {
	r := Record{Record: media.Record{Call: m.id, Status: media.StatusMissed, Began: m.began}, Meeting: Meeting{Broadcast: m.Broadcast}, Video: m.video}
	switch took := max(0, m.manager.cfg.Now().Sub(m.began)); {
	case came:
		r.Status, r.Duration = media.StatusCompleted, took
	case took < media.RingTime && len(m.met) <= 1:
		r.Status = media.StatusCancelled
	}
	m.manager.chores = append(m.manager.chores, chore{u, in, r})
}

// settle pays the debt when the meeting is closed here: of nodes that left together the one with the lowest id does.
func (m *meeting) settle() {
	self := m.manager.cfg.Bus.Self()
	if m.orders[identity.UserID{}].Verb == End {
		return // who has ordered it has written it
	}
	if d := m.owing; d != nil && len(m.speaking()) == 0 && !slices.ContainsFunc(d.rivals, func(n identity.NodeID) bool { return n.Compare(self) < 0 }) {
		m.finish(d.user)
	}
}
