package hq

import (
	"fmt"
	"time"

	"outrider/atak/internal/uplink"
)

const (
	// quietTime is how long an event from the server shows that traffic passes. It exceeds the three
	// minutes between the positions of an ATAK device that does not move.
	quietTime = 4 * time.Minute
	// startTime is how long a new connection may take to get an event: the election, and a member's announcement.
	startTime = settleTime + beaconInterval
	// unseenTime is how long the server may pass on none of a member's announcements. Two are due in that time.
	unseenTime = 2*presenceInterval + 3*beaconInterval
)

// Status is a snapshot of a gateway.
type Status struct {
	// Answers means that the feed's connection is alive. Connected means that the server has also
	// forwarded an event to it lately, be it only the announcement of one of this gateway's members.
	Answers, Connected                 bool
	Members, Online, Contacts, Waiting int
	Fault                              string
}

// A memberFaults counts the members whom this gateway should represent, but who may be absent at the server.
type memberFaults struct {
	offline int
	lost    *uplink.Conn // of one of the offline members
	unseen  int          // online, but their announcements do not come back on the feed's connection
}

func (l *loop) publishStatus() {
	s := Status{Answers: l.current != nil, Members: len(l.members.byUID) + l.members.excess, Contacts: len(l.contacts.byKey), Waiting: len(l.outbox.pending)}
	s.Connected = s.Answers && time.Since(l.current.Forwarded()) < quietTime
	var faults memberFaults
	for _, m := range l.members.byUID {
		switch {
		case m.online():
			s.Online++
			if time.Now().After(m.seenBy) {
				faults.unseen++
			}
		case m.lost != nil:
			faults.offline++
			faults.lost = m.lost
		}
	}
	for _, in := range l.inbox.pending {
		if in.Reached == accepted {
			s.Waiting++
		}
	}
	s.Fault = l.fault(s, faults)
	l.status.Store(&s)
}

// fault returns the most basic reason why the gateway is not doing all its work, or "".
func (l *loop) fault(s Status, members memberFaults) string {
	switch {
	case s.Members == 0:
		return "nobody is a contact at the server: an admin allows that with outrider policy set GROUP --tak-gateway USER"
	case members.offline > 0 && !members.lost.Answered():
		return fmt.Sprintf("%d of the users are offline at the server, which must allow several connections with one certificate (%v)", members.offline, members.lost.Err())
	case members.offline > 0:
		return fmt.Sprintf("%d of the users are offline at the server, and are being connected again (%v)", members.offline, members.lost.Err())
	case s.Answers && !s.Connected && time.Since(l.current.QuietSince()) > startTime:
		return "the server answers, but forwards nothing; if that lasts, ask its admin whether all its services run, and whether the certificate may read and write in a group"
	case members.unseen > 0:
		return fmt.Sprintf("the server does not pass on the announcements of %d of the users, so its people may not see them; "+
			"its admin must delete any earlier device with their callsigns (OpenTAKServer: EUDs), or let the certificate read the group that it writes to", members.unseen)
	case l.members.excess > 0:
		return fmt.Sprintf("policies name this gateway for %d users, but it serves %d; give some groups another gateway", s.Members, maxMembers)
	case s.Waiting > 0 && (l.outbox.uploads.failing || l.inbox.downloads.failing):
		return "files wait: check that " + l.FilesAddress + " is the server's HTTPS port, and that this node has disk space"
	case l.catchUp.worker.failing:
		return "messages from an outage may wait in the server's archive: check that " + l.FilesAddress + " is its HTTPS port"
	}
	return ""
}
