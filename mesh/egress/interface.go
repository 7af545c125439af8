package egress

import "net/netip"

// InterfaceTo returns the index of the interface by which packets to a host leave now, or 0 if
// there is no route. It sends nothing.
func InterfaceTo(host netip.Addr) int { return route(host) }
