package node

import (
	"context"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/config"
	"outrider/node/internal/activity"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

// An activityObserver feeds the event log and the usage statistics.
type activityObserver struct {
	events   *activity.Events
	counters *activity.Counters
	roster   *roster.Roster

	// Report encodes the statistics.
	Report func() []byte // nil unless the statistics go to admins
}

// activityNewObserver opens the log and the counters as the settings say.
func activityNewObserver(d activity.Deps, settings config.Log, known *roster.Roster, policies func() policy.State) activityObserver {
	people := activity.People{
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
	o := activityObserver{roster: known, events: activity.OpenEvents(d, settings.Events, settings.UserIDs), counters: activity.OpenCounters(d, people, mode == "local" || mode == "report")}
	if mode == "report" {
		o.Report = o.counters.Report
	}
	return o
}

// Request records a request to the API.
func (o activityObserver) Request(e wire.LoggedEvent) {
	o.events.Add(e)
	if e.User != "" && e.Error == "" {
		o.counters.Add(e.User, e.Platform, "")
	}
}

// Update records what a user sends from this node, with any client.
func (o activityObserver) Update(user identity.UserID, u chat.Update) {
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
func (o activityObserver) Run(ctx context.Context) error { return o.counters.Run(ctx) }

// Events returns the event log.
func (o activityObserver) Events() (wire.EventLog, error) { return o.events.Read() }

// Usage merges this node's statistics with the reports of others.
func (o activityObserver) Usage(now time.Time, version string, others []activity.Node) wire.Usage {
	out := activity.Merge(now, o.counters, version, others)
	out.Pending = len(o.roster.Invited())
	for _, u := range o.roster.Users() {
		out.Registered++
		out.Devices += len(o.roster.Devices(u.ID))
	}
	return out
}
