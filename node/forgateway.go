package node

import (
	"context"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/gateway"
	"outrider/node/uplink"
)

func (n *member) newGateways(trust gateway.Trust) *gateway.Service {
	return gateway.New(gateway.Deps{
		Key: n.home.Key(), Preset: n.root.Preset(), Agent: n.agent, Trust: trust, Secrets: n.roster.Secrets, Roster: n.roster.Changed,
		Member:  func(id identity.NodeID) bool { _, ok := n.roster.Node(id); return ok },
		Changed: func() { n.chat.Handle(chat.ContactsChanged{}) },
		Now:     n.clock.Now, Wake: n.reach.News, Log: n.log,
	})
}

// coreAccess tells how a node reaches the core: by its own backhaul and through gateways.
type coreAccess struct {
	own    *uplink.Uplink
	unit   *gateway.Service
	self   identity.NodeID
	nameOf func(identity.NodeID) string
}

func (n *member) coreAccess() coreAccess { return coreAccess{n.core, n.unit, n.home.ID(), peerName(n)} }

func (c coreAccess) Core() uplink.CoreStatus { return c.withGateways(c.own.Core()) }

func (c coreAccess) Sync(ctx context.Context) (uplink.CoreStatus, error) {
	st, err := c.own.Sync(ctx)
	return c.withGateways(st), err
}

func (c coreAccess) withGateways(st uplink.CoreStatus) uplink.CoreStatus {
	var gateways wire.Gateways
	for _, g := range c.unit.Plan().Gateways {
		st.Gateways = &gateways
		gateways = append(gateways, wire.Gateway{
			Node: g.Node.String(), Name: c.nameOf(g.Node), Up: g.Up, Silent: g.Silent, Limited: g.Limited, Sharing: g.Sharing && c.own != nil,
			Heard: wire.At(g.Heard), Synced: wire.AtOrNull(g.Synced), Waiting: g.Waiting,
		})
	}
	return st
}

// best returns the gateway to tell users of.
func (c coreAccess) best() (best chat.Gateway) {
	if others := c.unit.Plan().Gateways; len(others) > 0 {
		g := others[0]
		best = chat.Gateway{Node: g.Node, Up: g.Up, Silent: g.Silent, Heard: g.Heard.Truncate(time.Second), Synced: g.Synced.Truncate(time.Second), Waiting: g.Waiting}
	}
	if own := c.own.Backhaul(); own != nil {
		if l := own.Link(); l.Up || !best.Up {
			best = chat.Gateway{Node: c.self, Up: l.Up, Synced: l.Reached.Truncate(time.Second), Waiting: own.Waiting()}
		}
	}
	return best
}
