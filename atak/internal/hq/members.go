package hq

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"outrider/atak/cot"
	"outrider/atak/internal/uplink"
)

const (
	presenceInterval = time.Minute
	refreshInterval  = 3 * time.Second
	staleTrackTime   = 3 * time.Minute // a stale track is withdrawn before ATAK drops it, and its contact with it
	nearTime         = 10 * time.Minute
	redialTime       = 10 * time.Second
	listInterval     = 12 * time.Hour // the list of contacts is repeated, since it expires like a message
)

const notice = "NOT END-TO-END ENCRYPTED: this gateway connects you to a TAK server, whose operators can read what it forwards. " +
	"It forwards your name, the position of your TAK client, live positions that you share here, and texts and files for the server's people. " +
	"To write to one of them, choose that contact, or begin a text here with [CALLSIGN]."

const emergencyNotice = "An SOS or MEDEVAC that you send to everybody, to this gateway or, as a marker, to one of its contacts goes to everybody at the TAK server, with its position, NOT END-TO-END ENCRYPTED. " +
	"Count on that only once this gateway says that it was sent."

// An enrolment is the stored state of a member.
type enrolment struct {
	Notice             string // id of the message that tells the member what leaves
	Informed           bool   // it was delivered
	List               string // digest of the contacts that the member was sent last
	Listed             time.Time
	KnowsOfEmergencies bool // the member was sent emergencyNotice since the policy last allowed that
}

type member struct {
	Member
	enrolment
	callsign string
	heard    time.Time // the last position or message
	track    cot.Event // the newest position
	lists    *rate.Limiter

	link              *link // nil unless this gateway represents the member
	dialed, announced time.Time
	seenBy            time.Time    // when their next announcement should have come back on the feed's connection
	lost              *uplink.Conn // their last connection if it has failed, until the next one is alive
	contested         bool         // another gateway has had a connection too, to which the server may still route
}

func (m *member) party() party    { return party{m.UID, m.callsign} }
func (m *member) subject() string { return digest(m.UID) }
func (m *member) online() bool    { return m.link != nil && m.link.Alive() }

func (m *member) disconnect() {
	if m.link != nil {
		m.link.Close()
		m.link = nil
	}
}

// members tracks the users whom the policies let this gateway represent.
type members struct {
	host      Host
	table     table[enrolment]
	contacts  *contacts
	election  *election
	toServer  func(cot.Event) bool // sends on the feed's own connection
	byUID     map[string]*member
	excess    int // members beyond maxMembers
	refreshed time.Time
	sent      bool // send was used since the last step began
}

// refresh applies the current policies, unless it has just done so.
func (ms *members) refresh(ctx context.Context) error {
	if time.Since(ms.refreshed) < refreshInterval {
		return nil
	}
	list, err := ms.host.Members(ctx)
	if err != nil {
		return err
	}
	slices.SortFunc(list, func(a, b Member) int { return strings.Compare(a.UID, b.UID) })
	ms.excess = max(0, len(list)-maxMembers)
	list = list[:len(list)-ms.excess]
	names := map[string]int{}
	for _, p := range list {
		names[contactKey(p.Name)]++
	}
	next := map[string]*member{}
	for _, p := range list {
		m := ms.byUID[p.UID]
		if m == nil {
			m = &member{lists: rate.NewLimiter(rate.Every(time.Minute), 3)}
			m.enrolment, _ = ms.table.get(p.UID)
		}
		m.Member = p
		// A device's callsign is not used: a member could take a contact's, and get their messages.
		m.callsign = p.Name
		if names[contactKey(p.Name)] > 1 || ms.contacts.find(p.Name) != nil {
			m.callsign += " (" + m.subject()[:4] + ")"
		}
		next[p.UID] = m
	}
	for uid, m := range ms.byUID {
		if next[uid] == nil {
			m.disconnect()
			ms.table.delete(uid)
		}
	}
	ms.byUID, ms.refreshed = next, time.Now()
	return nil
}

// inform sends a member the notice, again if it has expired, and notes its delivery.
func (ms *members) inform(ctx context.Context, m *member) {
	if m.Informed {
		return
	}
	sent, err := ms.host.Message(ctx, m.Notice)
	switch {
	case sent.Delivered:
		m.Informed = true
	case errors.Is(err, ErrGone), sent.Failed != "" && time.Since(sent.Sent) > time.Hour:
		text := notice
		if m.Emergencies {
			text += " " + emergencyNotice
		}
		m.Notice, err = ms.host.SendText(ctx, m.UID, text, "hq-"+rand.Text())
		m.KnowsOfEmergencies = m.Emergencies && err == nil
	default:
		return
	}
	if err == nil {
		ms.table.set(m.UID, m.enrolment)
	}
}

// informOfEmergencies adds to a member's notice when the policy begins to let emergencies leave.
// They do not wait for its delivery.
func (ms *members) informOfEmergencies(ctx context.Context, m *member) {
	if m.KnowsOfEmergencies == m.Emergencies {
		return
	}
	if m.Emergencies {
		if _, err := ms.host.SendText(ctx, m.UID, emergencyNotice, "hq-"+rand.Text()); err != nil {
			return // the next step tries again
		}
	}
	m.KnowsOfEmergencies = m.Emergencies
	ms.table.set(m.UID, m.enrolment)
}

// sendContacts gives a member the list of contacts if it has changed. Members write through the
// gateway whose list came last.
func (ms *members) sendContacts(ctx context.Context, m *member, labels []string, urgent bool) {
	version := digest(labels...)
	if len(labels) == 0 || version == m.List && time.Since(m.Listed) < listInterval {
		return
	}
	allowed := urgent || m.lists.Allow()
	if allowed && ms.host.SendContacts(ctx, m.UID, labels) == nil {
		m.List, m.Listed = version, time.Now()
		ms.table.set(m.UID, m.enrolment)
	}
}

// moved records a position, unless the member has not had the notice yet.
func (ms *members) moved(ctx context.Context, track cot.Event) {
	m := ms.byUID[track.UID]
	if m == nil {
		return
	}
	clockSetBack := time.Until(m.track.Time) > presenceInterval
	if !track.Time.After(m.track.Time) && !clockSetBack {
		return
	}
	m.heard = time.Now()
	ms.inform(ctx, m)
	if m.Informed {
		m.track = track
		m.announced = time.Time{}
	}
}

// presence returns a member's announcement under the current policy.
func (ms *members) presence(m *member) cot.Event {
	if _, positions := ms.host.Allows(m.UID); !positions {
		m.track = cot.Event{Time: m.track.Time}
	}
	m.announced = time.Now()
	return presenceEvent(m.party(), m.track)
}

// reachable returns a member to whom the server can route answers, or nil.
func (ms *members) reachable(uid string) *member {
	if m := ms.byUID[uid]; m != nil && (m.online() || ms.election.peerHolds(m.subject())) {
		return m
	}
	return nil
}

// send queues a member's event, and reports whether the policy and the queue allow that.
func (ms *members) send(m *member, e cot.Event) bool {
	if allowed, _ := ms.host.Allows(m.UID); !allowed {
		return false
	}
	ms.sent = true
	if m.link != nil {
		return m.link.Send(e)
	}
	return ms.toServer(e)
}
