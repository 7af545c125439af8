package conference

import (
	"slices"
	"time"

	"outrider/media"
	"outrider/mesh/identity"
)

// An endRecordDuty notes that this node may have to write the end record, the chat message that
// says that the conference is over. When a local user leaves while other speakers remain, one
// of those normally writes the record later. But they may have been leaving at the same moment.
type endRecordDuty struct {
	user       User
	otherNodes []identity.NodeID // the nodes of those speakers
}

// A pendingRecord is a record to be posted once the manager's lock is released.
type pendingRecord struct {
	user   User
	in     identity.Conversation
	record Record
}

// speakerNodes returns the node of each admitted participant who may speak.
func (m *meeting) speakerNodes() (nodes []identity.NodeID) {
	for _, c := range m.seated {
		if c.Speaks {
			nodes = append(nodes, c.node)
		}
	}
	return nodes
}

// recordDeparture queues the records that follow from a participant's leaving, and reports whether
// that participant ended the conference. A conference ends when no speaker remains.
func (m *meeting) recordDeparture(now time.Time, c *claim, why string) (last bool) {
	if !c.Speaks || why == OverMoved || why == OverEnded || why == OverFull || why == OverRemoved || !m.everSeated[c.user] {
		return false
	}
	if others := m.speakerNodes(); len(others) > 0 {
		m.endDuty = &endRecordDuty{c.page.user, others}
		if c.user == m.Host && m.Room.IsZero() {
			m.endInvitations(c.page.user, func(in identity.Conversation) bool { return !m.everSeated[in.User()] })
		}
		return false
	}
	m.endDuty = nil
	if c.user != m.Host && now.Sub(m.speakerLostAt) < time.Minute {
		return false // the conference may continue beyond a partition
	}
	m.queueEndRecords(c.page.user)
	return true
}

// queueEndRecords queues an end record for each conversation that the user has to inform. A
// user who joined an already empty conference informs none.
func (m *meeting) queueEndRecords(u User) {
	switch {
	case !m.Room.IsZero() && len(m.everSeated) > 1:
		m.invited = []identity.Conversation{m.Room}
	case m.Room.IsZero() && u.ID() != m.Host && len(m.everSeated) > 1:
		m.queueEndRecord(u, identity.With(m.Host), true)
		return
	case m.Room.IsZero() && u.ID() == m.Host:
		for user := range m.everSeated {
			if in := identity.With(user); user != m.Host && !slices.Contains(m.invited, in) {
				m.invited = append(m.invited, in)
			}
		}
	}
	m.endInvitations(u, func(identity.Conversation) bool { return true })
}

// endInvitations queues an end record for each invited conversation that matches, and removes it
// from m.invited.
func (m *meeting) endInvitations(u User, match func(identity.Conversation) bool) {
	m.invited = slices.DeleteFunc(m.invited, func(in identity.Conversation) bool {
		if !match(in) {
			return false
		}
		m.queueEndRecord(u, in, len(m.everSeated) > 1 && (in == m.Room || m.everSeated[in.User()]))
		return true
	})
}

// queueEndRecord queues one end record. Its status is completed if attended is set, and otherwise
// missed or cancelled.
func (m *meeting) queueEndRecord(u User, in identity.Conversation, attended bool) {
	r := Record{Record: media.Record{Call: m.id, Status: media.StatusMissed, Began: m.began}, Meeting: Meeting{Broadcast: m.Broadcast}, Video: m.video}
	switch took := max(0, time.Since(m.since)); {
	case attended:
		r.Status, r.Duration = media.StatusCompleted, took
	case took < media.RingTime && len(m.everSeated) <= 1:
		r.Status = media.StatusCancelled
	}
	m.manager.pendingRecords = append(m.manager.pendingRecords, pendingRecord{u, in, r})
}

// fulfilEndDuty runs when this node closes the meeting. If the last speakers left at the same
// moment on several nodes, the node with the lowest ID writes the end records.
func (m *meeting) fulfilEndDuty() {
	self := m.manager.cfg.Bus.Self()
	if m.orders[identity.UserID{}].Verb == End {
		return // the moderator who ended the conference has written them
	}
	if d := m.endDuty; d != nil && len(m.speakerNodes()) == 0 && !slices.ContainsFunc(d.otherNodes, func(n identity.NodeID) bool { return n.Compare(self) < 0 }) {
		m.queueEndRecords(d.user)
	}
}
