package calls

import (
	"net/netip"
	"slices"

	"outrider/media/cascade"
	"outrider/mesh/cla"
	"outrider/node/config"
)

// Address returns where the node takes media. For a wildcard that is its best address.
func Address(c config.Config) func() netip.AddrPort {
	return func() netip.AddrPort {
		at := c.CallsAddr()
		for _, s := range c.Reachable() {
			if a, err := netip.ParseAddrPort(s); err == nil && at.Addr().IsUnspecified() {
				at = netip.AddrPortFrom(a.Addr(), at.Port())
			}
		}
		return at
	}
}

// Demands lists what needs links on a broadcast channel. Typing indicators are not worth one.
func Demands(bus *cascade.Bus) func(func(cla.Info) bool) []cascade.Demand {
	typing := cascade.TopicOf("typing", nil)
	return func(onDemand func(cla.Info) bool) []cascade.Demand {
		return slices.DeleteFunc(bus.Demands(onDemand), func(d cascade.Demand) bool { return d.Topic == typing })
	}
}
