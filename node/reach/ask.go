package reach

import (
	"context"
	"log/slog"
	"net/netip"
	"time"

	"outrider/mesh/identity"
	"outrider/node/config"
)

// An Asker asks who is at the addresses of a join link while this node has no
// contact at all: gossip may be closed to it, and nodes of earlier versions give
// no directions.
type Asker struct {
	Network identity.NetworkID
	Seeds   []string // "host:port" of gossip sockets
	Pause   time.Duration
	// Ask returns who answers at "host:port", and with which root record.
	Ask   func(ctx context.Context, addr string) (identity.NodeID, []byte, error)
	Alone func() bool
	Near  *Near
	Log   *slog.Logger
}

// Run asks until ctx ends.
func (a Asker) Run(ctx context.Context) error {
	addrs := meshAddrs(a.Seeds)
	turn := time.NewTicker(a.Pause)
	defer turn.Stop()
	for {
		select {
		case <-turn.C:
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
	at, bad := netip.ParseAddrPort(addr)
	if err != nil || bad != nil || root.ID() != a.Network {
		return // another network's node has the address now
	}
	a.Near.Found(id, at)
}

// meshAddrs returns where links are likely taken beside gossip sockets: where
// gossip has its usual port, links have theirs.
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
