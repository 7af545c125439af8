package reach

import (
	"context"
	"log/slog"
	"net/netip"
	"time"

	"outrider/mesh/announce"
	"outrider/mesh/cla"
	"outrider/mesh/here"
	"outrider/mesh/identity"
	"outrider/node/config"
)

// Announce opens the sockets on which this node announces itself and hears
// others, and returns what serves them until its context ends. It comes before
// gossip, which may have the same port. Without them neighbours are still found
// by their addresses, so that trouble is told and ends nothing.
func Announce(c config.Config, self identity.NodeID, near *Near, log *slog.Logger) func(context.Context) error {
	off := func(context.Context) error { return nil }
	if !c.Announces() {
		return off
	}
	listens := listeners(c)
	a, err := announce.Open(announce.Config{
		Self: self, MeshPort: listens[0].Port(), GossipPort: c.GossipAddr().Port(), Pace: pace(c.LinkClass()),
		On: func(a here.Addr) bool { return listening(listens, a.IP) }, Quiet: near.quietOn,
		Keys: near.allKeys, Known: near.member, Around: near.around, Found: near.announced, Log: log,
		Clone: func() {
			if !near.cloned.Swap(true) {
				log.Error("another machine uses this node's identity: see `outrider doctor`")
			}
		},
	})
	if err != nil {
		log.Warn("LAN discovery is unavailable; neighbours are found by their addresses only", "err", err)
		return off
	}
	return func(ctx context.Context) error {
		near.awaitMeasurement(ctx)
		return a.Run(ctx)
	}
}

// pace is the time between two announcements on a wire. On Wi-Fi they go out at
// the slowest rate.
func pace(c cla.Class) time.Duration {
	if c == cla.WiFi {
		return 20 * time.Second
	}
	return 10 * time.Second
}

// listeners are where other nodes reach this one, on the port that is announced.
func listeners(c config.Config) (all []netip.AddrPort) {
	for _, s := range c.MeshListen() {
		if a, err := netip.ParseAddrPort(s); err == nil && !a.Addr().Unmap().IsLoopback() && (len(all) == 0 || a.Port() == all[0].Port()) {
			all = append(all, a)
		}
	}
	return all
}

// listening reports whether links are taken at an address of this machine.
func listening(listens []netip.AddrPort, ip netip.Addr) bool {
	for _, l := range listens {
		at := l.Addr().Unmap()
		if at == ip || at.IsUnspecified() && (at.Is6() || ip.Is4()) {
			return true
		}
	}
	return false
}

// Cloned reports whether another machine has announced itself as this node since the start.
func (n *Near) Cloned() bool { return n.cloned.Load() }
