package reach

import (
	"context"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"time"

	"outrider/mesh/announce"
	"outrider/mesh/cla"
	"outrider/mesh/here"
	"outrider/mesh/identity"
	"outrider/node/config"
	"outrider/node/internal/base/sleep"
)

// Announce opens the sockets for LAN discovery, on which this node announces itself and hears
// other nodes. It returns a function that serves them until its context ends. Call it before
// starting gossip, which may share the port. A failure is only logged, because neighbours can
// still be found by their addresses.
func Announce(c config.Config, self identity.NodeID, near *Near, log *slog.Logger) func(context.Context) error {
	off := func(context.Context) error { return nil }
	if !c.Announces() {
		return off
	}
	listens := announcedListeners(c)
	a, err := announce.Open(announce.Config{
		Self: self, MeshPort: listens[0].Port(), GossipPort: c.GossipAddr().Port(), Pace: announceInterval(c.LinkClass()),
		On: func(a here.Addr) bool { return listensOn(listens, a.IP) }, Quiet: near.quietOn, Align: sleep.Aligned, Changed: near.changes.channel,
		Keys: near.allKeys, Known: near.inContact, Around: near.memberCount, Missed: near.lost, Found: near.announced,
		Thin: near.thinOn, Search: func() time.Duration { return time.Duration(near.searchPause.Load()) }, Clock: near.clock, Medium: near.medium, Log: log,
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

// AnnounceWith names the clock by which announcements are dated, and the medium that carries them.
// A nil medium is the machine's multicast sockets. It comes before Announce.
func (n *Near) AnnounceWith(clock func() time.Time, medium *announce.Medium) {
	n.clock, n.medium = clock, medium
}

// nearChanges tells LAN discovery that gossip's members, an interface's mode or the pause of the
// search may have changed.
type nearChanges struct {
	c        chan struct{}
	reported atomic.Bool // false while the node is still joining, when nothing calls signal
}

func (n *nearChanges) signal() {
	select {
	case n.c <- struct{}{}:
	default:
	}
}

func (n *nearChanges) channel() <-chan struct{} {
	if n.reported.Load() {
		return n.c
	}
	return nil
}

// announceInterval returns the time between announcements. It is longer on Wi-Fi, which sends
// multicast at its slowest rate.
func announceInterval(c cla.Class) time.Duration {
	if c == cla.WiFi {
		return 20 * time.Second
	}
	return 10 * time.Second
}

// announcedListeners returns the non-loopback mesh listeners that share the port of the first
// one, which is the port that is announced.
func announcedListeners(c config.Config) (all []netip.AddrPort) {
	for _, s := range c.MeshListen() {
		if a, err := netip.ParseAddrPort(s); err == nil && !a.Addr().Unmap().IsLoopback() && (len(all) == 0 || a.Port() == all[0].Port()) {
			all = append(all, a)
		}
	}
	return all
}

// listensOn reports whether one of the listeners accepts links at the local address ip.
func listensOn(listens []netip.AddrPort, ip netip.Addr) bool {
	for _, l := range listens {
		at := l.Addr().Unmap()
		if at == ip || at.IsUnspecified() && (at.Is6() || ip.Is4()) {
			return true
		}
	}
	return false
}

// Cloned reports whether another machine has announced itself as this node since this node started.
func (n *Near) Cloned() bool { return n.cloned.Load() }
