package config

import (
	"fmt"
	"net"
	"net/netip"

	"outrider/mesh/here"
	"outrider/offline/deeplink"
)

// Reachable returns the gossip addresses at which other machines can reach this node, best
// first: the advertised ones if any are set, otherwise those of the interfaces. Loopback is
// never included; for a second node on the same machine, the user adds it to the join link.
func (c Config) Reachable() []string {
	listen := c.GossipAddr()
	port := fmt.Sprint(listen.Port())
	var out []string
	for _, a := range c.MeshAdvertise() {
		if host, _, err := net.SplitHostPort(a); err == nil && !loopbackHost(host) {
			out = append(out, net.JoinHostPort(host, port))
		}
	}
	switch {
	case len(c.MeshAdvertise()) > 0: // use only these, even if all were loopback
	case listen.Addr().IsUnspecified():
		for _, ip := range here.Best(here.Addrs(), sameFamily(listen.Addr())) {
			out = append(out, net.JoinHostPort(ip.String(), port))
		}
	case !listen.Addr().IsLoopback():
		out = append(out, listen.String())
	}
	return out[:min(len(out), deeplink.MaxAddrs)]
}

func loopbackHost(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsLoopback()
}

// sameFamily returns a filter for addresses of the same IP family as listenAddr. The node's
// sockets listen on one family only.
func sameFamily(listenAddr netip.Addr) func(netip.Addr) bool {
	return func(ip netip.Addr) bool { return ip.Is4() == listenAddr.Is4() }
}
