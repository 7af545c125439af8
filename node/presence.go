package node

import (
	"context"

	"outrider/mesh/identity"
	"outrider/node/internal/admin/status"
	"outrider/node/internal/messaging/presence"
)

func (n *member) presence(browsers *presence.Browsers) presence.Service {
	return presence.Service{Now: n.clock.Shown, Self: n.home.ID(), Browsers: browsers, Network: presenceNetwork{n}}
}

// presenceNetwork implements presence.Network.
type presenceNetwork struct{ n *member }

func (p presenceNetwork) NodesOf(user identity.UserID) (nodes []identity.NodeID) {
	for _, d := range p.n.roster.Devices(user) {
		if d.Node != (identity.NodeID{}) {
			nodes = append(nodes, d.Node)
		}
	}
	return nodes
}

func (p presenceNetwork) NodeName(id identity.NodeID) string { return p.n.peerName(id) }

func (p presenceNetwork) Peers(ctx context.Context) []status.Peer { return p.n.reach.Peers(ctx) }

func (p presenceNetwork) HidesActivity(user identity.UserID) bool {
	return p.n.rules.Policy(user).NoLastSeen != ""
}
