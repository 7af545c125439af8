package reach

import (
	"context"
	"log/slog"
	"net/netip"
	"time"

	"outrider/mesh/identity"
	"outrider/node/config"
)

// An Asker probes the seed addresses, from the join link and the settings, while this node has
// no contact at all. Gossip alone may not be enough: this node may lack its current key, and
// nodes of earlier versions do not answer such gossip with their address.
type Asker struct {
	Network identity.NetworkID
	Seeds   []string      // "host:port" of gossip sockets
	Pause   time.Duration // between rounds of probes
	// Ask returns the ID and the network's root record of the node at "host:port".
	Ask   func(ctx context.Context, addr string) (identity.NodeID, []byte, error)
	Alone func() bool // reports whether this node has no contact
	Near  *Near       // receives the nodes that are found
	Log   *slog.Logger
}

// Run probes the seeds until ctx ends.
func (a Asker) Run(ctx context.Context) error {
	addrs := meshAddrs(a.Seeds)
	tick := time.NewTicker(a.Pause)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		for _, addr := range addrs {
			if !a.Alone() {
				break
			}
			if a.Near.pathTo(addr).Open() {
				a.ask(ctx, addr)
			}
		}
	}
}

func (a Asker) ask(ctx context.Context, addr string) {
	id, raw, err := a.Ask(ctx, addr)
	if err != nil {
		a.Log.Debug("nobody answers at an address of the link", "err", err)
		return
	}
	root, err := identity.ParseRoot(raw)
	at, addrErr := netip.ParseAddrPort(addr)
	if err != nil || addrErr != nil || root.ID() != a.Network {
		return // another network's node has the address now
	}
	a.Near.Found(id, at)
}

// meshAddrs guesses the mesh addresses of the seeds: a seed on the default gossip port is
// assumed to accept links on the default mesh port.
func meshAddrs(seeds []string) (out []string) {
	c := config.Default()
	gossip, mesh := c.GossipAddr().Port(), netip.MustParseAddrPort(c.MeshListen()[0]).Port()
	for _, s := range seeds {
		if at, err := netip.ParseAddrPort(s); err == nil && at.Port() == gossip {
			out = append(out, netip.AddrPortFrom(at.Addr(), mesh).String())
		}
	}
	return out
}
