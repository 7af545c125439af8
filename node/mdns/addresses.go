package mdns

import (
	"net"
	"net/netip"
	"slices"
)

// addresses caches this machine's addresses. Asking the kernel costs many times more than handling
// a packet, and anybody can send packets. The zero value is an empty cache.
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

// has reports whether an address is this machine's. That matters because the responder also
// receives the packets that it sent on the machine's other interfaces.
func (o *addresses) has(a netip.Addr) bool {
	if o.all == nil {
		list, _ := net.InterfaceAddrs() // on error, the next call tries again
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
