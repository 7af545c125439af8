// Package monitor collects a node's status, warnings and health data from its components.
// It caches the answers that are expensive to compute.
package monitor

import (
	"context"
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/crowd"
	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/api/wire"
	"outrider/node/archive"
	"outrider/node/calls"
	"outrider/node/chat/users"
	"outrider/node/clocks"
	"outrider/node/config"
	"outrider/node/disk"
	"outrider/node/figures"
	"outrider/node/home"
	"outrider/node/internal/admin/status"
	"outrider/node/internal/base/paths"
	"outrider/node/internal/transport/nettime"
	"outrider/node/reach"
	"outrider/node/rules"
	"outrider/node/stick"
	"outrider/node/tak"
	"outrider/node/uplink"
	"outrider/offline/roster"
	"outrider/store"
)

// A Process reports what is known of a node before it is a member.
type Process struct {
	Home    *home.Home
	Version string
	Started time.Time
	Refused func() []crowd.Report // at the API's listeners

	turnedAway recent[[]crowd.Report]
}

// Status describes the node.
func (p *Process) Status() status.Status {
	s := p.about()
	s.Refused = p.turnedAway.get(p.Refused)
	return s
}

func (p *Process) about() status.Status {
	s := status.Status{Node: p.Home.ID(), Version: p.Version, Uptime: time.Since(p.Started), Locked: true, HasAdmin: p.Home.IsAdmin()}
	if m := p.Home.Network(); m != nil {
		s.Network, s.NetworkName = m.ID, m.Name
	}
	return s
}

// A Member reads the components of a member. It implements status.Node.
type Member struct {
	Paths        *paths.Service
	*reach.Reach // peers, links and contacts

	Process  *Process
	Settings config.Config
	Clock    *clocks.Clock
	Time     *nettime.Service
	Store    *store.Store
	Disk     *disk.Watch
	Roster   *roster.Roster
	Rules    *rules.Rules
	Admin    *admin.Office
	Agent    *mesh.Shell
	Core     *uplink.Uplink
	Drives   *stick.Host
	Chat     *users.Service
	Calls    *calls.Calls
	Bridge   *tak.Service
	NameOf   func(identity.NodeID) string
	Cloned   func() bool // another machine uses this node's key
	Radios   func() []wire.Radio
	Silences func() []wire.Silence

	agentStatus recent[mesh.Status]
	turnedAway  recent[[]crowd.Report]
	ofNetwork   recent[[]string] // warnings
	silentUsers recent[[]string]
}

// Status describes the node.
func (n *Member) Status(ctx context.Context) status.Status {
	s := n.Process.about()
	s.Refused = n.turnedAway.get(n.refused)
	st := n.status()
	s.Bundles, s.Bytes, s.LimitBytes, s.Contacts = st.Held, st.Bytes, st.MaxByte, len(Linked(n.Agent))
	s.Syncs = n.Store.Syncs()
	s.Channels, s.Radios, s.Silences = n.radioChannels(), n.Radios(), n.Silences()
	for _, id := range n.FailingDials() {
		s.FailingDials = append(s.FailingDials, wire.NamedNode{Node: id.String(), Name: n.NameOf(id)})
	}
	s.Warnings, s.Missing = append(n.warnings(), n.Disk.Warnings()...), n.Disk.Missing()
	s.LacksDisk, s.LacksQuota, s.RemoteShortages = st.LacksDisk, st.LacksQuota, n.Chat.RemoteShortages()
	s.OutOfContact = n.silentUsers.get(func() []string { return n.outOfContact(ctx) })
	for _, r := range s.Radios {
		if r.Warning != "" && !slices.Contains(s.Warnings, r.Warning) {
			s.Warnings = append(s.Warnings, r.Warning)
		}
	}
	if n.Chat.HasFailedFiles() {
		s.Warnings = append(s.Warnings, wire.FileFailed)
	}
	for _, h := range n.Chat.Hosted() {
		s.Locked = s.Locked && !h.Unlocked
	}
	return s
}

// warnings returns the codes of what the operator must know.
func (n *Member) warnings() (codes []string) {
	m := n.Process.Home.Network()
	codes = n.clockWarnings()
	st := n.status()
	if st.AgeUncertain {
		codes = append(codes, "age_uncertain")
	}
	if figures.Full(st, n.Store, n.Settings) {
		codes = append(codes, "store_full")
	}
	if m.Unverified != nil {
		codes = append(codes, "join_unverified")
	}
	if m.Void {
		codes = append(codes, "join_void")
	}
	codes = append(codes, n.ofNetwork.get(n.Admin.NetworkWarnings)...)
	codes = append(codes, n.Chat.CopyWarnings()...)
	codes = append(codes, n.Chat.ArchiveWarnings()...)
	codes = append(codes, n.lockWarnings()...)
	codes = append(codes, n.Admin.Warnings()...)
	codes = append(codes, n.Rules.Warnings(n.Clock.Now())...)
	slices.Sort(codes)
	return slices.Compact(codes)
}

func (n *Member) radioChannels() []wire.Channel {
	return channelViews(n.Reach.Interfaces(), n.Agent.Channels())
}

// Figures returns the sources of health data and metrics.
func (n *Member) Figures() figures.Member {
	return figures.Member{
		Cloned: n.Cloned,
		Status: n.status, Neighbours: n.neighbours, Reach: n.Reach, Hosted: n.Chat.Hosted, Store: n.Store, Failing: n.Disk.Failing, Endings: n.endingKinds,
		Rest: func(h *wire.Health) {
			n.coreHealth(h)
			n.clockHealth(&h.Clock)
			h.Channels, h.Radios, h.Silences = n.radioChannels(), n.Radios(), n.Silences()
			h.SlowContacts = n.Paths.Nearest().Slow()
			tak := n.Bridge.Current().Stats()
			h.TAKRefused, h.TAKOldTLS, h.TAKLosses = tak.Refused, tak.OldTLS, n.Bridge.Current().Losses()
			h.TAKFeeds = n.Bridge.Current().Feeds()
			h.Calls, h.Archives, h.Carry = n.Calls.Health(), archive.Health(n.Chat.ArchiveHealth()), n.Drives.Last()
		},
	}
}

// status is the agent's, cached.
func (n *Member) status() mesh.Status { return n.agentStatus.get(n.Agent.Status) }

// endingKinds counts the certificates that end soon or have ended and were not
// renewed.
func (n *Member) endingKinds() map[string]int {
	count := map[string]int{}
	for _, e := range admin.Troubles(n.Roster, n.Clock.Now()) {
		count[e.Kind]++
	}
	return count
}

// Links returns the links with the rates that traffic has achieved on them.
func (n *Member) Links(ctx context.Context) []status.Link {
	return withRates(n.Reach.Links(ctx), n.Agent.Neighbours())
}

func withRates(links []status.Link, neighbours []mesh.Neighbour) []status.Link {
	rates := map[identity.NodeID]uint64{}
	for _, nb := range neighbours {
		if nb.RateMeasured {
			rates[nb.Peer] = 8 * nb.Rate
		}
	}
	for i, l := range links {
		links[i].RateBps = rates[l.Peer]
	}
	return links
}

// neighbours tells how the nodes in contact stand, which the agent has to find
// out.
func (n *Member) neighbours() []mesh.Neighbour {
	return slices.DeleteFunc(n.Agent.Neighbours(), func(nb mesh.Neighbour) bool { return nb.Peer == uplink.CoreNode })
}

// coreHealth fills in the state of the uplink.
func (n *Member) coreHealth(h *wire.Health) {
	c := n.Core.Core()
	h.Core = wire.HealthCore{Up: c.Up, Reached: c.Reached, Stored: c.Stored, Present: c.Present, Resent: c.Resent, Pulled: c.Pulled}
}

func (n *Member) refused() []crowd.Report {
	return append(n.Process.Refused(), n.Reach.Refused()...)
}

// Heard returns when each peer, and the core, was last heard, by Clock.Now.
func (n *Member) Heard(ctx context.Context) map[identity.NodeID]time.Time {
	heard := map[identity.NodeID]time.Time{}
	for _, p := range n.Reach.Peers(ctx) {
		switch {
		case p.Up:
			heard[p.ID] = n.Clock.Now()
		case !p.LastHeard.IsZero():
			heard[p.ID] = n.Clock.Now().Add(-time.Since(p.LastHeard))
		}
	}
	if up, _ := n.Core.Standing(); up {
		heard[uplink.CoreNode] = n.Clock.Now()
	}
	return heard
}

// Linked returns the nodes in contact; the core is none.
func Linked(agent *mesh.Shell) []identity.NodeID {
	return slices.DeleteFunc(agent.Linked(), func(id identity.NodeID) bool { return id == uplink.CoreNode })
}
