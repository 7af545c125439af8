package mdns

import (
	"net"
	"net/netip"
	"slices"
)

// addresses are this machine's, remembered. To ask the kernel costs many times what a
// packet does, and anybody can send packets. The zero value has not asked yet.
type addresses struct {
	nets map[int][]netip.Prefix // by index of the interface
	all  []netip.Prefix
}

// networks returns the addresses of an interface with their prefixes.
func (o *addresses) networks(index int) []netip.Prefix {
	if nets, known := o.nets[index]; known {
		return nets
	}
	ifi, err := net.InterfaceByIndex(index)
	if err != nil {
		return nil
	}
	list, err := ifi.Addrs()
	if err != nil {
		return nil
	}
	if o.nets == nil {
		o.nets = map[int][]netip.Prefix{}
	}
	o.nets[index] = prefixes(list)
	return o.nets[index]
}

// has reports whether an address is this machine's: what another of its
// interfaces says is heard as well.
func (o *addresses) has(a netip.Addr) bool {
	if o.all == nil {
		list, _ := net.InterfaceAddrs() // without them it is asked again
		o.all = prefixes(list)
	}
	return slices.ContainsFunc(o.all, func(p netip.Prefix) bool { return p.Addr() == a.Unmap() })
}

func prefixes(list []net.Addr) (out []netip.Prefix) {
	for _, a := range list {
		if n, ok := a.(*net.IPNet); ok {
			ip, _ := netip.AddrFromSlice(n.IP)
			bits, _ := n.Mask.Size()
			out = append(out, netip.PrefixFrom(ip.Unmap(), bits))
		}
	}
	return out
}
