package node

import (
	"cmp"
	"context"
	"time"

	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/fleet"
	"outrider/node/home"
	"outrider/node/uplink"
)

// peerName names a neighbour as an admin has, else after its first user.
func peerName(n *member) func(identity.NodeID) string {
	return func(id identity.NodeID) string { return cmp.Or(n.fleet.GivenName(id), n.people.NodeName(id)) }
}

func (n *member) newFleet() *fleet.Manager {
	return fleet.Open(fleet.Deps{
		Box: n.box, Home: n.home, Roster: n.roster, Agent: n.agent, Blobs: n.store.Blobs(), Clock: n.clock, Settings: n.cfg, Version: n.version, Log: n.log,
		Core: uplink.CoreNode, Wake: n.reach.News, Health: n.figures.Health, NameOf: n.people.NodeName,
		Card:  nodeCard(n),
		Usage: n.activity.report,
		Stick: func() bool { return n.sticks.Load() > 0 },
		Admin: func(ctx context.Context, password []byte) (home.Signer, error) {
			key, err := n.admin.Key(ctx, password)
			if err == nil && n.clock.Suspect() { // others would take the order for an old one
				err = admin.ErrClockWrong
			}
			return key, admin.Sorted(err)
		},
		Heard: func(ctx context.Context) map[identity.NodeID]time.Time {
			heard := map[identity.NodeID]time.Time{}
			for _, p := range n.reach.Peers(ctx) {
				if heard[p.ID] = p.LastHeard; p.Up {
					heard[p.ID] = n.clock.Now()
				}
			}
			if up, _ := n.core.Standing(); up {
				heard[uplink.CoreNode] = n.clock.Now()
			}
			return heard
		},
	})
}
