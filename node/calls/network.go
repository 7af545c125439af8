package calls

import (
	"net/netip"
	"slices"

	"outrider/media/cascade"
	"outrider/mesh/cla"
	"outrider/node/config"
)

// Address returns a function that reports the node's media address. It replaces a wildcard with the
// node's preferred address.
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

// Demands wraps bus.Demands for a shared channel, whose links are opened on demand. It omits the
// topic of typing indicators, which do not justify a link.
func Demands(bus *cascade.Bus) func(func(cla.Info) bool) []cascade.Demand {
	typing := cascade.TopicOf("typing", nil)
	return func(onDemand func(cla.Info) bool) []cascade.Demand {
		return slices.DeleteFunc(bus.Demands(onDemand), func(d cascade.Demand) bool { return d.Topic == typing })
	}
}
