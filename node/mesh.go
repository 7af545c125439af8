package node

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/cla/p2p"
	"outrider/mesh/identity"
	"outrider/node/border"
	"outrider/node/chat"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/directory"
	"outrider/node/internal/identity/trust"
	"outrider/node/internal/monitor"
	"outrider/node/internal/transport/gateway"
	"outrider/node/internal/transport/nettime"
	"outrider/node/reach"
	"outrider/node/uplink"
	"outrider/offline/coresync"
	"outrider/offline/federation"
	"outrider/offline/roster"
	"outrider/store"
)

// newRoster makes the roster of a network with the secrets that are known of it.
func newRoster(root *identity.RootRecord, m *home.Membership, clock *roster.Clock, log *slog.Logger) *roster.Roster {
	r := roster.New(root, nil, clock, log)
	for _, g := range m.Generations() {
		r.AddGeneration(g)
	}
	return r
}

func (n *member) neighbours() trust.Neighbours {
	return trust.Neighbours{Admission: trust.Admission{Roster: n.roster, Void: n.home.JoinVoid}, Secrets: n.secrets}
}

// transports is how this node reaches others. Another kind of link is added to Layers here.
func (n *Node) transports(m *home.Membership, a p2p.Admission, s p2p.Secrets, notices p2p.Notices) (reach.Deps, error) {
	ip, err := n.around.Links(p2p.Config{
		Key: n.home.Key(), Listen: n.cfg.MeshListen(), Admission: a, Gate: n.gate, Secrets: s, Notices: notices, Now: n.clock.Now,
		Features: p2p.FeatureHaul | p2p.FeatureDialBack, Path: n.near.Path, Profile: p2p.ProfileOf(n.cfg.LinkClass()), Log: n.log,
	})
	return reach.Deps{
		Key: n.home.Key(), Settings: n.cfg, Network: m.ID, Seeds: m.Seeds, Keys: trust.GossipKeys(m, n.clock.Now()), Layers: reach.Layers{{Links: ip, Class: n.cfg.LinkClass()}},
		Finder: n.around.Finder, Gate: n.gate, Near: n.near, Log: n.log,
	}, err
}

// The agent charges for everything at least half of what the store does, so
// with half of the store's limit it is the agent that refuses.
const _ = uint(2*mesh.RecordCost - store.RecordCost)

// limits bounds the agent to half of what the store may take, since on the disk
// a bundle takes more than its bytes: its record, and the room of deleted ones
// that was not yet given back (store/tidy.go). What the agent says is full is
// what people are told (figures.Shares). Of the room for files, which take just
// their size, half is kept for the node's own.
func limits(c config.Config, p identity.Preset) mesh.Limits {
	reserve := c.Store.ReservePercent
	if reserve == 0 {
		reserve = -1 // for the agent 0 is its default
	}
	return mesh.Limits{
		Bytes: c.StoreLimit() / 2, Reserve: reserve, BlobBytes: max(1, c.FilesLimit()/2), Ceiling: p.MaxDelay(),
	}
}

// serveLink hands a link to the agent.
func (n *member) serveLink(ctx context.Context, l cla.Link) {
	unfinished, err := n.agent.ServeLink(ctx, l)
	if unfinished {
		n.reach.Unfinished(l.Peer())
	}
	if err != nil && ctx.Err() == nil {
		n.log.Debug("link ended", "peer", l.Peer().Short(), "err", err)
	}
}

// contact tells log, screens and chat that a neighbour came or went.
func (n *member) contact(peer identity.NodeID, up bool) {
	if up {
		n.log.Info("contact", "peer", peer.Short())
	} else {
		n.log.Info("contact ended", "peer", peer.Short())
	}
	n.reach.TellLink(peer)
	n.contactsChanged()
}

func (n *member) linked() []identity.NodeID { return monitor.Linked(n.agent) }

// peerName names a neighbour as an admin has, else after its first user.
func (n *member) peerName(id identity.NodeID) string {
	return cmp.Or(n.fleet.GivenName(id), n.people.NodeName(id))
}

// peerOfUser returns the other node on which the named user most likely is.
func (n *member) peerOfUser(name string) (identity.NodeID, bool) {
	id, ok := n.people.LikelyNode(name, n.home.Hosts)
	return id, ok && id != n.home.ID()
}

// tagKeys are this network's, the newest first, and then those that it shares with others.
func (n *member) tagKeys() [][32]byte {
	return slices.Concat(trust.TagKeys(n.home.Network().Live(n.clock.Now(), n.root.Preset().MaxDelay())), n.border.TagKeys())
}

// published forgets objects of the folder that the roster has learnt. A policy among
// them is in force first.
func (n *member) published(count int) error {
	n.rules.Refresh()
	return n.home.Published(count)
}

func (n *member) newUplink() *uplink.Uplink {
	policies := uplink.Policies{State: n.rules.State, Users: n.home.Accounts.Users, Settings: n.cfg.Core}
	return uplink.New(uplink.Deps{
		Settings: n.cfg.Core, Folder: n.home.Place(), Self: n.home.ID(), Preset: n.root.Preset(), Started: n.started, Agent: n.agent, Unit: n.unit,
		Secret:  func() identity.NetworkSecret { return n.roster.Secrets()[0] },
		Now:     n.clock.Shown,
		AtCore:  func(id bundle.ID) { n.chat.Handle(chat.Carried{ID: id, AtCore: true}) },
		Changed: n.contactsChanged,
		Log:     n.log, ProxyOnly: policies.ProxyOnly, Policy: policies.Core, PolicyChanged: n.rules.Changed, Urgent: n.roster.Urgent,
		CertificateTime: n.clock.Now,
		Dial:            n.around.DialCore, StreamPair: n.around.StreamPair,
		Member: &coresync.Membership{Network: n.root.ID(), Root: n.root.Key(), Node: n.home.ID(), Proofs: n.roster.Proofs, Changed: n.roster.Changed},
	})
}

func (n *member) newGateways() *gateway.Service {
	return gateway.New(gateway.Deps{
		Key: n.home.Key(), Preset: n.root.Preset(), Agent: n.agent, Trust: n.neighbours(), Secrets: n.roster.Secrets, Roster: n.conditions.Next,
		Member:  func(id identity.NodeID) bool { _, ok := n.roster.Node(id); return ok },
		Changed: n.contactsChanged,
		Local:   func(tag identity.Tag) bool { return n.netTime.StaysInUnit(tag) },
		OnLinks: n.onLinks, Remapped: n.paths.Refresh, Now: n.clock.Shown, Wake: n.reach.News, Log: n.log,
	})
}

func (n *member) newNetTime() *nettime.Service {
	core, _ := n.core.Backhaul().(nettime.Core)
	return nettime.New(nettime.Deps{
		Key: n.home.Key(), Clock: n.clock, Roster: n.roster, Agent: n.agent, Core: core, Neighbours: n.inContact, Wake: n.reach.News, Moved: n.time.Settled, Log: n.log,
	})
}

// inContact lists the nodes with which this one has a link or shares a radio channel.
func (n *member) inContact() (nodes []identity.NodeID) {
	for _, nb := range n.agent.Neighbours() {
		if nb.Peer != uplink.CoreNode && nb.Addr != mesh.StickAddr {
			nodes = append(nodes, nb.Peer)
		}
	}
	return nodes
}

// lanMembers lists the members of the LAN, without those that cannot be dialled.
func (n *member) lanMembers() (nodes []identity.NodeID) {
	unreachable := n.reach.Unreachable()
	for _, m := range n.near.Members() {
		if !slices.Contains(unreachable, m.ID) {
			nodes = append(nodes, m.ID)
		}
	}
	return nodes
}

// onLinks lists the nodes that mail reaches over links: the linked ones, and the members of the
// LAN, to which those pass it on.
func (n *member) onLinks() []identity.NodeID {
	nodes := n.lanMembers()
	for _, nb := range n.agent.Neighbours() {
		if nb.Link != 0 && nb.Peer != uplink.CoreNode && nb.Addr != mesh.StickAddr {
			nodes = append(nodes, nb.Peer)
		}
	}
	return nodes
}

func (n *member) coreAccess() uplink.Access {
	return uplink.Access{Own: n.core, Gateways: n.unit, Self: n.home.ID(), NameOf: n.peerName}
}

func (n *member) newBorder(book *federation.Book) *border.Border {
	return border.New(border.Deps{
		Key: n.home.Key(), Publish: n.home.Publish, Roster: n.roster, Book: book, Rules: directory.GatewayRules{Rules: n.rules, Roster: n.roster}, Agent: n.agent, Store: n.store, Settings: n.cfg, Now: n.clock.Now, Log: n.log,
		Objects: n.control.Stored, Submit: n.control.Submit, Watch: n.post.WatchBeside, Wake: n.reach.News,
		Listen: n.around.ListenGateway, Dial: n.around.DialGateway,
		Retag:     func(ctx context.Context) { n.rotation.Retag(ctx) },
		Published: func(ctx context.Context) { n.control.PublishSoon(); n.control.Await(ctx) },
		Admin: func(ctx context.Context, password []byte) (home.Signer, error) {
			return n.admin.Dated(n.admin.KeyFor(ctx, password, identity.RoleFederate))
		},
	})
}
