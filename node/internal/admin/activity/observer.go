package activity

import (
	"context"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/config"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

// An Observer feeds the event log and the usage statistics.
type Observer struct {
	events   *Events
	counters *Counters
	roster   *roster.Roster

	// Report encodes the statistics.
	Report func() []byte // nil unless the statistics go to admins
}

// NewObserver opens the log and the counters as the settings say.
func NewObserver(d Deps, settings config.Log, known *roster.Roster, policies func() policy.State) Observer {
	people := People{
		Registered: func() int { return len(known.Users()) },
		Groups: func(user string) []string {
			id, err := identity.ParseUserID(user)
			if err != nil || known.Revoked(id) {
				return []string{"(revoked)"}
			}
			if groups := policies().Policy(id).Groups; len(groups) > 0 {
				return groups
			}
			return []string{"default"}
		},
	}
	mode := settings.Usage
	o := Observer{roster: known, events: OpenEvents(d, settings.Events, settings.UserIDs), counters: OpenCounters(d, people, mode == "local" || mode == "report")}
	if mode == "report" {
		o.Report = o.counters.Report
	}
	return o
}

// Request records a request to the API.
func (o Observer) Request(e wire.LoggedEvent) {
	o.events.Add(e)
	if e.User != "" && e.Error == "" {
		o.counters.Add(e.User, e.Platform, "")
	}
}

// Update records what a user sends from this node, with any client.
func (o Observer) Update(user identity.UserID, u chat.Update) {
	m := u.Message
	if u.Kind != chat.UpdateMessage || m == nil || !m.Out || m.Synced || m.Location != nil && m.Location.Live {
		return
	}
	e := wire.LoggedEvent{Action: "send " + string(m.Type), Messaging: true, User: user.String()}
	if m.In.Kind == identity.Direct {
		e.Recipients = []string{m.To.ID.String()}
	}
	for _, r := range m.Readers {
		e.Recipients = append(e.Recipients, r.Person.ID.String())
	}
	o.events.Add(e)
	if c := m.Call; c == nil || c.Conference == nil || c.Status == content.CallStarting && !c.Conference.Invite { // a conference counts once
		o.counters.Add(e.User, "", m.Type)
	}
}

// Run saves the counters until ctx ends.
func (o Observer) Run(ctx context.Context) error { return o.counters.Run(ctx) }

// Events returns the event log.
func (o Observer) Events() (wire.EventLog, error) { return o.events.Read() }

// Usage merges this node's statistics with the reports of others.
func (o Observer) Usage(now time.Time, version string, others []Node) wire.Usage {
	out := Merge(now, o.counters, version, others)
	out.Pending = len(o.roster.Invited())
	for _, u := range o.roster.Users() {
		out.Registered++
		out.Devices += len(o.roster.Devices(u.ID))
	}
	return out
}
