package node

import (
	"context"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/activity"
	"outrider/node/internal/space"
)

// An observer feeds the event log and the usage statistics.
type observer struct {
	events   *activity.Events
	counters *activity.Counters
	report   func() []byte // nil unless the statistics go to admins
}

func newObserver(n *member) observer {
	d := activity.Deps{Dir: n.home.Place("activity"), Budget: space.On(n.home.Place(), n.cfg.FreeFloor()), Now: n.clock.Now, Log: n.log}
	people := activity.People{
		Registered: func() int { return len(n.roster.Users()) },
		Groups: func(user string) []string {
			id, err := identity.ParseUserID(user)
			if err != nil || n.roster.Revoked(id) {
				return []string{"(revoked)"}
			}
			if groups := n.rules.State().Policy(id).Groups; len(groups) > 0 {
				return groups
			}
			return []string{"default"}
		},
	}
	mode := n.cfg.Log.Usage
	o := observer{events: activity.OpenEvents(d, n.cfg.Log.Events, n.cfg.Log.UserIDs), counters: activity.OpenCounters(d, people, mode == "local" || mode == "report")}
	if mode == "report" {
		o.report = o.counters.Report
	}
	return o
}

func (o observer) request(e wire.LoggedEvent) {
	o.events.Add(e)
	if e.User != "" && e.Error == "" {
		o.counters.Add(e.User, e.Platform, "")
	}
}

// update records what a user sends from this node, with any client.
func (o observer) update(user identity.UserID, u chat.Update) {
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

func serveActivity(n *member) api.Feature {
	return api.Mount(activity.Routes(n.activity.events.Read, func(context.Context) wire.Usage {
		var others []activity.Node
		for _, r := range n.fleet.Reports() {
			others = append(others, activity.Node{Version: r.Version, Report: r.Usage})
		}
		out := activity.Merge(n.clock.Now(), n.activity.counters, n.version, others)
		out.Pending = len(n.roster.Invited())
		for _, u := range n.roster.Users() {
			out.Registered++
			out.Devices += len(n.roster.Devices(u.ID))
		}
		return out
	}))
}
