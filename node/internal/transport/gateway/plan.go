package gateway

import (
	"bytes"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// A Gateway is another node that serves this one, as of its last status.
type Gateway struct {
	Node    identity.NodeID
	Up      bool // its backhaul; false if it is silent
	Silent  bool // its status is overdue
	Limited bool
	Sharing bool // it does part or all of this gateway's work
	Heard   time.Time
	Synced  time.Time // zero for never
	Waiting int

	ServiceFails bool // its backhaul works, but the core's mailbox service does not
}

// A Plan is what a node knows of its unit's gateways at one moment. It does not change.
type Plan struct {
	Gateways []Gateway // the most useful first

	others     bool
	unwatched  bool
	since      time.Time
	self       name
	workers    []name // the gateways that share the tags
	subscribed map[identity.Tag]bool
	local      []identity.Tag
	alsoLocal  func(identity.Tag) bool // Deps.Local
}

// Shared returns when this gateway's share last changed, and whether another gateway is known,
// near or not. If so, what comes over the mesh may be at the core already.
func (p *Plan) Shared() (since time.Time, others bool) { return p.since, p.others }

// Unwatched reports whether the work is shared with a gateway that is reached through other nodes
// or over a radio. It takes minutes to notice that such a gateway has left.
func (p *Plan) Unwatched() bool { return p.unwatched }

// Local reports whether bundles with a tag stay away from the core.
func (p *Plan) Local(t identity.Tag) bool {
	return slices.Contains(p.local, t) || (p.alsoLocal != nil && p.alsoLocal(t))
}

// Handles reports whether this gateway moves a tag's bundles, in both directions. Rendezvous
// hashing needs no agreement, and moves only the tags of a gateway that comes or goes.
func (p *Plan) Handles(t identity.Tag) bool {
	if len(p.workers) < 2 {
		return len(p.workers) == 0 || p.workers[0] == p.self
	}
	var best [32]byte
	var winner name
	for _, g := range p.workers {
		if score := identity.Hash(identity.LabelGatewayShare, g[:], t[:]); bytes.Compare(score[:], best[:]) > 0 {
			best, winner = score, g
		}
	}
	return winner == p.self
}

// Mailboxes divides the unit's tags, given this node's own, into this gateway's and the rest.
func (p *Plan) Mailboxes(own []identity.Tag) (ours, theirs []identity.Tag) {
	sort := func(t identity.Tag) {
		switch {
		case p.Local(t):
		case p.Handles(t):
			ours = append(ours, t)
		default:
			theirs = append(theirs, t)
		}
	}
	for _, t := range own {
		if !p.subscribed[t] {
			sort(t)
		}
	}
	for t := range p.subscribed {
		sort(t)
	}
	return ours, theirs
}

// workers returns the gateways that share the work: those in touch with this one, in both
// directions, that reach the same core without limits.
func workers(self identity.NodeID, own status, near []*record) []name {
	list := slices.DeleteFunc(slices.Clone(near), func(r *record) bool {
		s := r.Status
		return s.State != stateUp || own.State != stateDown && s.Core != own.Core || !slices.Contains(s.Hears, nameOf(self))
	})
	if own.State == stateUp {
		list = append(list, &record{signer: self})
	}
	return namesOf(list)
}

// describe dates the statuses by the node's clock, which says wall now.
func describe(gateways []*record, workers []name, now, wall time.Time) (list []Gateway) {
	for _, r := range gateways {
		s := r.Status
		g := Gateway{
			Node: r.signer, Silent: !r.recent(now), Limited: s.State == stateLimited, Sharing: slices.Contains(workers, nameOf(r.signer)),
			Heard: wall.Add(r.made.Sub(now)), Waiting: int(min(s.Waiting, 1<<30)),
		}
		g.Up = !g.Silent && (s.State == stateUp || g.Limited)
		g.ServiceFails = !g.Silent && !g.Up && s.ServiceFails
		if s.Synced > 0 {
			g.Synced = g.Heard.Add(-time.Duration(s.Synced-1) * time.Second)
		}
		list = append(list, g)
	}
	slices.SortStableFunc(list, func(a, b Gateway) int {
		switch {
		case a.Up == b.Up:
			return b.Synced.Compare(a.Synced)
		case a.Up:
			return -1
		}
		return 1
	})
	return list
}
