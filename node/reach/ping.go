package reach

import (
	"context"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/admin/status"
)

// Ping times a new authenticated connection to a neighbour and one request over it.
// It asks for the root record, which nodes of every release serve.
func (r *Reach) Ping(ctx context.Context, node identity.NodeID) wire.Ping {
	result := wire.Ping{Node: node.String(), Name: r.m.NameOf(node), Blocked: !r.d.Gate.Allowed(node)}
	peers := r.Peers(ctx)
	i := slices.IndexFunc(peers, func(p status.Peer) bool { return p.ID == node })
	if i < 0 || result.Blocked {
		return result
	}
	start := time.Now()
	if _, err := r.d.Layers.fetchRoot(ctx, node, peers[i].Addrs); err != nil {
		r.d.Log.Debug("no reply to a ping", "err", err)
		return result
	}
	result.Reached, result.TimeUS = true, time.Since(start).Microseconds()
	return result
}
