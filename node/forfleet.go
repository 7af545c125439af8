package node

import (
	"cmp"
	"context"

	"outrider/mesh/identity"
	"outrider/node/fleet"
	"outrider/node/home"
	"outrider/node/uplink"
)

// peerName names a neighbour as an admin has, else after its first user.
func (n *member) peerName(id identity.NodeID) string {
	return cmp.Or(n.fleet.GivenName(id), n.people.NodeName(id))
}

func (n *member) newFleet() *fleet.Manager {
	return fleet.Open(fleet.Deps{
		Box: n.box, Home: n.home, Roster: n.roster, Agent: n.agent, Blobs: n.store.Blobs(), Clock: n.clock, Settings: n.cfg, Version: n.version, Log: n.log,
		Core: uplink.CoreNode, Wake: n.reach.News, Health: n.figures.Health, NameOf: n.people.NodeName,
		Card: n.listeners.Page.Card, Usage: n.activity.Report, Stick: n.drives.Syncing, Heard: n.monitor.Heard,
		Admin: func(ctx context.Context, password []byte) (home.Signer, error) {
			return n.admin.Dated(n.admin.Key(ctx, password))
		},
	})
}
