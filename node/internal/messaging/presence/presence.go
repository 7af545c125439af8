// Package presence lists the roster of people: who was heard when, at which node, and who is
// silent. Start with [Service].
//
// It sends nothing, and derives everything from messages, receipts and positions that a user has
// received anyway. Only what a person or their phone did counts as hearing them. A node's links,
// delivery receipts and GPS receiver work with nobody near it, and never count.
package presence

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/admin/status"
	"outrider/node/internal/httpapi/httpd"
)

const (
	// silentAfter is longer than receipts and positions take on a slow radio.
	silentAfter = 15 * time.Minute
	// connectedFor allows for a page in the background, which a browser wakes once a minute.
	connectedFor = 2 * time.Minute
)

// The values of wire.RosterEntry.State.
const (
	silent    = "silent"
	heard     = "heard"
	untracked = "untracked"
)

// A Service is safe for concurrent use.
type Service struct {
	Now      func() time.Time
	Self     identity.NodeID
	Browsers *Browsers
	Network  Network
}

// Network answers what the roster needs to know beyond a user's own messages.
type Network interface {
	// NodesOf returns the nodes that a user's devices state as their hosts.
	NodesOf(identity.UserID) []identity.NodeID
	NodeName(identity.NodeID) string
	Peers(context.Context) []status.Peer
	// HidesActivity reports whether the user's policy turns last-seen off.
	HidesActivity(identity.UserID) bool
}

// Routes returns GET /v1/roster.
func (s Service) Routes() (t httpd.Table) {
	t.Handle("GET /v1/roster", httpd.Users, httpd.JSON(s.list), httpd.PerItem("last-seen"), httpd.PerItem("location")).Describe(httpd.Doc{
		Summary: "List who was heard when, the silent first", Response: wire.Roster{},
		Text: "Returns the `people` of `GET /v1/users`. `last_heard` is the latest sign of a person or their phone: a message, " +
			"a receipt that reports a client, a position from their own device, or a request of their browser to this node. " +
			"`state` is `silent` without such a sign in the last `silent_after_s` seconds, and otherwise `heard`. It is " +
			"`untracked` for the caller, for bots and archive users, and where a policy turns `last-seen` off. The silent come " +
			"first: those never heard, and then the longest silent. The rest follow by name.\n\n" +
			"`phone` is `connected` if the sign is at most two minutes old, `away` for another user of this node, and absent " +
			"if unknown. `position_time` is the time of the person's newest fix in `GET /v1/locations`. `node` has `id`, " +
			"`name`, `here`, `in_reach` and, for an unreachable node, `last_heard`. Only members get it, and only if it is known.",
	})
	return t
}

func (s Service) list(r *httpd.Request) (any, error) {
	people, err := r.Session.People(r.Context())
	if err != nil {
		return nil, err
	}
	places, err := r.Session.Places(r.Context())
	if err != nil {
		return nil, err
	}
	now := s.Now()
	fixes := newestFixes(places)
	peers := map[identity.NodeID]status.Peer{}
	for _, p := range s.Network.Peers(r.Context()) {
		p.LastHeard = r.Offset().Shown(p.LastHeard)
		peers[p.ID] = p
	}
	callerHides := s.Network.HidesActivity(r.User)
	out := wire.Roster{People: make([]wire.RosterEntry, len(people)), SilentAfterS: int64(silentAfter / time.Second)}
	for i, p := range people {
		e := wire.RosterEntry{Person: wire.Person{ID: p.ID.String(), Name: p.Name}, Self: p.Self, State: untracked, Position: wire.At(fixes[p.ID].newest)}
		isPerson := !p.Self && !p.Bot && !p.Archive
		if isPerson && !callerHides && !s.Network.HidesActivity(p.ID) {
			last := later(p.LastSeen, later(fixes[p.ID].byPerson, s.Browsers.last(p.ID, now)))
			e.LastHeard = wire.At(last)
			e.State, e.Phone = judge(last, now, p.Here)
		}
		if r.Kind.Has(httpd.Member) {
			e.Node = s.nodeOf(p, peers)
		}
		out.People[i] = e
	}
	slices.SortStableFunc(out.People, compare)
	return out, nil
}

// judge returns the state of a person, and of their phone. Only a person's own node can tell that
// the phone is away: elsewhere, a connected phone that has nothing to say is not heard either.
func judge(last, now time.Time, hostedHere bool) (state, phone string) {
	state = heard
	if now.Sub(last) > silentAfter {
		state = silent
	}
	switch {
	case now.Sub(last) <= connectedFor:
		phone = "connected"
	case hostedHere:
		phone = "away"
	}
	return state, phone
}

// compare puts the silent first, the longest silent at the top. The others keep their place by
// name, so that rows do not move with each message.
func compare(a, b wire.RosterEntry) int {
	rank := func(e wire.RosterEntry) int { return slices.Index([]string{silent, heard, untracked}, e.State) }
	byName := strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name))
	if a.State == silent && b.State == silent {
		return cmp.Or(a.LastHeard.Compare(b.LastHeard.Time), byName)
	}
	return cmp.Or(rank(a)-rank(b), byName)
}

// nodeOf returns the host of a person. Of several, it is this node or the one heard last.
func (s Service) nodeOf(p chat.Person, peers map[identity.NodeID]status.Peer) *wire.RosterNode {
	if p.Here {
		return &wire.RosterNode{ID: s.Self.String(), Name: s.Network.NodeName(s.Self), Here: true, InReach: true}
	}
	hosts := slices.DeleteFunc(s.Network.NodesOf(p.ID), func(id identity.NodeID) bool { return id == s.Self })
	if len(hosts) == 0 {
		return nil
	}
	id := slices.MaxFunc(hosts, func(a, b identity.NodeID) int { return peers[a].LastHeard.Compare(peers[b].LastHeard) })
	node := &wire.RosterNode{ID: id.String(), Name: s.Network.NodeName(id), InReach: peers[id].InReach && !peers[id].Blocked}
	if !node.InReach {
		node.LastHeard = wire.At(peers[id].LastHeard)
	}
	return node
}

// fixTimes has the times of a person's positions.
type fixTimes struct {
	newest   time.Time
	byPerson time.Time // of the newest that the person sent or their own device measured
}

func newestFixes(places []chat.Message) map[identity.UserID]fixTimes {
	out := map[identity.UserID]fixTimes{}
	for _, m := range places {
		fix := m.Location.Fix
		if fix == nil {
			continue
		}
		at := m.Sent
		if !fix.At.IsZero() && fix.At.Before(at) {
			at = fix.At
		}
		times := out[m.From.ID]
		times.newest = later(times.newest, at)
		fromTAK := fix.Callsign != ""
		switch {
		case !m.Location.Live: // sent like any message
			times.byPerson = later(times.byPerson, m.Sent)
		case fromTAK, fix.Source == chat.SourcePhone, fix.Source == chat.SourceEntered:
			times.byPerson = later(times.byPerson, at)
		}
		out[m.From.ID] = times
	}
	return out
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
