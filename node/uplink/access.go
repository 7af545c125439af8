package uplink

import (
	"context"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/transport/gateway"
)

// Access tells how a node reaches the core: by its own backhaul and through gateways.
type Access struct {
	Own      *Uplink
	Gateways *gateway.Service
	Self     identity.NodeID
	NameOf   func(identity.NodeID) string
}

func (c Access) Core() CoreStatus { return c.withGateways(c.Own.Core()) }

func (c Access) Sync(ctx context.Context) (CoreStatus, error) {
	st, err := c.Own.Sync(ctx)
	return c.withGateways(st), err
}

func (c Access) withGateways(st CoreStatus) CoreStatus {
	var gateways wire.Gateways
	for _, g := range c.Gateways.Plan().Gateways {
		st.Gateways = &gateways
		gateways = append(gateways, wire.Gateway{
			Node: g.Node.String(), Name: c.NameOf(g.Node), Up: g.Up, Silent: g.Silent, Limited: g.Limited, Sharing: g.Sharing && c.Own != nil,
			Heard: wire.At(g.Heard), Synced: wire.AtOrNull(g.Synced), Waiting: g.Waiting, ServiceFails: g.ServiceFails,
		})
	}
	return st
}

// Best returns the gateway to tell users of.
func (c Access) Best() (best chat.Gateway) {
	if others := c.Gateways.Plan().Gateways; len(others) > 0 {
		g := others[0]
		best = chat.Gateway{
			Node: g.Node, Up: g.Up, Silent: g.Silent, ServiceFails: g.ServiceFails, Limited: g.Up && g.Limited,
			Heard: g.Heard.Truncate(time.Second), Synced: g.Synced.Truncate(time.Second), Waiting: g.Waiting,
		}
	}
	if own := c.Own.Backhaul(); own != nil {
		if l := own.Link(); l.Up || !best.Up {
			best = chat.Gateway{
				Node: c.Self, Up: l.Up, ServiceFails: l.ServiceFails, Limited: l.Up && l.Limited,
				Synced: l.Reached.Truncate(time.Second), Waiting: own.Waiting(),
			}
		}
	}
	return best
}

// Nodes returns the gateways that serve this node, with itself if it has a backhaul.
func (c Access) Nodes() (nodes []identity.NodeID) {
	if c.Own.Backhaul() != nil {
		nodes = append(nodes, c.Self)
	}
	for _, g := range c.Gateways.Plan().Gateways {
		nodes = append(nodes, g.Node)
	}
	return nodes
}
