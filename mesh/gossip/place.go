package gossip

import (
	"net/netip"
	"slices"

	"outrider/mesh/here"
)

// A place is the set of addresses at which this node's gossip can be reached.
type place struct {
	at   netip.AddrPort // the advertised address
	more [][]byte       // further IP addresses
}

// equal compares two places, ignoring the order of addresses, which changes when a cable is
// unplugged.
func (p place) equal(o place) bool {
	has := func(p place, ip []byte) bool {
		return string(p.at.Addr().AsSlice()) == string(ip) || slices.ContainsFunc(p.more, func(b []byte) bool { return string(b) == string(ip) })
	}
	if p.at.Port() != o.at.Port() || len(p.more) != len(o.more) || !has(o, p.at.Addr().AsSlice()) {
		return false
	}
	return !slices.ContainsFunc(p.more, func(ip []byte) bool { return !has(o, ip) })
}

// here returns this node's addresses: the bound one or, if that is unspecified, those of the
// interfaces.
func (g *Gossip) here(port uint16) place {
	if ip := g.bind.Addr(); !ip.IsUnspecified() {
		return place{at: netip.AddrPortFrom(ip.Unmap(), port)}
	}
	return placeAmong(here.Addrs(), g.bind.Addr().Is4(), port)
}

func placeAmong(all []here.Addr, only4 bool, port uint16) place {
	ips := here.Best(all, func(ip netip.Addr) bool { return ip.Is4() || !only4 })
	// A link-local address reaches only one cable, so it follows IPv6 here.
	routable := slices.DeleteFunc(slices.Clone(ips), netip.Addr.IsLinkLocalUnicast)
	ips = append(routable, slices.DeleteFunc(ips, func(ip netip.Addr) bool { return !ip.IsLinkLocalUnicast() })...)
	if len(ips) == 0 {
		ips = []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	}
	p := place{at: netip.AddrPortFrom(ips[0], port)}
	for _, ip := range ips[1:min(len(ips), 1+maxMoreAddrs)] {
		p.more = append(p.more, ip.AsSlice())
	}
	return p
}
