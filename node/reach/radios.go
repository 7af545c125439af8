package reach

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"outrider/mesh/cla/p2p"
	"outrider/mesh/crowd"
	"outrider/mesh/egress"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
	"outrider/node/config"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/transport/radio"
)

// Measure opens the interfaces for probes and broadcast, and returns what serves
// them until its context ends. It comes before every other use of near. Nil
// interfaces are those of this machine on which the node takes links.
func Measure(c config.Config, self identity.NodeID, near *Near, interfaces func() []radio.Interface, log *slog.Logger) func(context.Context) error {
	port := uint16(meshPort(c))
	if listens := announcedListeners(c); interfaces == nil && len(listens) > 0 {
		port = listens[0].Port()
		// A listener on 0.0.0.0 accepts IPv6 too.
		anyAddress := slices.ContainsFunc(listens, func(l netip.AddrPort) bool { return l.Addr().IsUnspecified() })
		interfaces = func() []radio.Interface {
			return radio.System(func(ip netip.Addr) bool { return anyAddress || listensOn(listens, ip) })
		}
	}
	if interfaces == nil || c.Mesh.Broadcast == config.BroadcastOff {
		return func(context.Context) error { return nil }
	}
	near.radios = radio.Open(radio.Config{
		Self: radio.Short(self), MeshPort: port, Always: c.Mesh.Broadcast == config.BroadcastOn, Interfaces: interfaces, Keys: near.allKeys, Silent: near.silent, Log: log,
		File: near.rates, Nearby: near.inSubnet,
	})
	return near.radios.Run
}

// KeepRatesIn names the file in which thin interfaces are remembered across restarts. It comes
// before Measure.
func (n *Near) KeepRatesIn(file string) { n.rates = file }

// Path tells the links what was measured about the way to a host.
func (n *Near) Path(ip netip.Addr) p2p.Path {
	p := n.radios.Path(ip)
	return p2p.Path{Thin: p.Mode.Thin(), RateBps: p.RateBps, LiveOnly: p.Neighbour, Refuse: p.Taken || p.Congested || p.Silent}
}

func (n *Near) pathTo(addr string) radio.Path {
	p := n.radios.Path(crowd.Of(addr))
	if at, err := netip.ParseAddrPort(addr); err == nil && !egress.Allowed(at.Addr()) { // also where nothing is measured
		p.Silent = true
	}
	return p
}

// mayGossip keeps gossip off broadcast channels, except with unicast nodes that this node serves.
func (n *Near) mayGossip(ip netip.Addr, inbound bool) bool {
	if inbound {
		return !n.radios.Path(ip).Congested && n.radios.Serve(ip, 0)
	}
	return n.radios.Path(ip).Open()
}

// inSubnet lists gossip's members that have an address in a subnet.
func (n *Near) inSubnet(subnet netip.Prefix) (nodes []radio.ShortID) {
	g := n.currentGossip()
	if g == nil {
		return nil
	}
	for _, nb := range g.Members() {
		if slices.ContainsFunc(locatingAddrs(nb.Addrs), func(a string) bool { return subnet.Contains(crowd.Of(a)) && n.pathTo(a).Open() }) {
			nodes = append(nodes, radio.Short(nb.ID))
		}
	}
	return nodes
}

// anyInterface asks about subnets only. A routed path says nothing about the rest of its interface.
func (n *Near) anyInterface(is func(radio.Status) bool) bool {
	return slices.ContainsFunc(n.radios.Status(), func(s radio.Status) bool { return !s.Routed && is(s) })
}

func (n *Near) quietOn(name string) bool {
	return n.anyInterface(func(s radio.Status) bool { return s.Name == name && s.Mode.Quiet() })
}

func (n *Near) thinOn(name string) bool { return hasThinSubnet(n.radios.Status(), name) }

// hasThinSubnet reports whether the subnet of an interface is thin. Routed paths do not count,
// because announcements pass no router.
func hasThinSubnet(all []radio.Status, iface string) bool {
	return slices.ContainsFunc(all, func(s radio.Status) bool { return !s.Routed && s.Interface == iface && s.Mode.Thin() })
}

// foundOnThin reports whether a node was last discovered across a thin channel.
func (n *Near) foundOnThin(id identity.NodeID) bool {
	n.mu.Lock()
	addr := n.found[id].addr
	n.mu.Unlock()
	at, err := netip.ParseAddrPort(addr)
	if err != nil {
		return false
	}
	return n.radios.Path(at.Addr()).Mode.Thin() || n.thinOn(at.Addr().Zone()) // a link-local address is not measured
}

// sparse reports whether links cross a thin channel.
func (n *Near) sparse() bool {
	return n.anyInterface(func(s radio.Status) bool { return s.Mode == radio.Sparse })
}

// awaitMeasurement waits for the first verdicts, which on a LAN take a moment.
func (n *Near) awaitMeasurement(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for ctx.Err() == nil && n.anyInterface(func(s radio.Status) bool { return s.Mode == radio.Measuring }) {
		sleep.For(ctx, 20*time.Millisecond)
	}
}

// diallable leaves out the addresses that must not be dialled for mail, and the
// neighbours who have no other.
func (n *Near) diallable(all []gossip.Neighbour) (out []gossip.Neighbour) {
	held, _ := n.radios.Holds()
	if !held && !egress.Restricted() && !n.anyInterface(func(s radio.Status) bool { return s.Held }) {
		return all
	}
	for _, nb := range all {
		open := slices.DeleteFunc(slices.Clone(nb.Addrs), func(a string) bool { return !n.pathTo(a).Open() })
		if len(open) > 0 || len(nb.Addrs) == 0 {
			nb.Addrs = open
			out = append(out, nb)
		}
	}
	return out
}

// probeAt has addresses probed that are beyond the subnets, or in case the medium drops broadcasts.
func (n *Near) probeAt(addrs []string) {
	var ips []netip.Addr
	for _, a := range addrs {
		if at, err := netip.ParseAddrPort(a); err == nil {
			ips = append(ips, at.Addr().Unmap())
		}
	}
	n.radios.SetKnown(ips)
}

// An Interface is how the subnet of a network interface is used, or the routed paths through it.
type Interface struct {
	Name    string // for routed paths, that of the device and "/routed" or "/ipv6"
	Mode    string // links, measuring, broadcast or sparse
	RateBps uint64 // as probes measured it, 0 if nobody answered
	// Unicast are the nodes on a broadcast channel that need a link of their own:
	// those of an earlier release, with broadcast off, or that hear no broadcasts.
	Unicast []netip.Addr
	// Blocks are the broadcast methods that have stopped passing to or from other nodes.
	Blocks []radio.Block
	// Unmeasured says that neighbours are heard but cannot be measured, so the interface is
	// presumed to be thin. Jammed says that it has become so slow that its queues have to drain.
	Unmeasured, Jammed bool
	// Device is the name of the network interface, as radio silence knows it.
	Device string
	// Routed says that this entry is about hosts beyond the subnet. RateBps is then that of one
	// path, and the channel has that rate divided by the number of its neighbours.
	Routed bool
	// Saturated are the hosts on routed paths whose queues stay full, in any mode.
	Saturated []netip.Addr
}

// JoiningRate returns the rate in bit/s of the slowest radio on which nodes are heard, but none is in
// contact yet. It is 0 if there is none.
func (r *Reach) JoiningRate() uint64 { return r.d.Near.radios.JoiningRate() }

// Interfaces lists the interfaces that are measured.
func (r *Reach) Interfaces() (out []Interface) {
	for _, s := range r.d.Near.radios.Status() {
		out = append(out, Interface{s.Name, s.Mode.String(), s.RateBps, s.Unicast, s.Blocks, s.Unmeasured, s.Jammed, s.Interface, s.Routed, s.Saturated})
	}
	return out
}
