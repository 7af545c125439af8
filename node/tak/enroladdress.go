package tak

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"outrider/atak"
	"outrider/mesh/here"
)

// Ranks of an address by how likely clients can reach it, most likely first.
const (
	rankWiFi       = iota // a Wi-Fi network without other nodes
	rankAdvertised        // a host name, or the address of a router that forwards to the node
	rankLAN               // a wired network without other nodes
	rankMeshWiFi
	rankMesh
	rankUnplugged
)

// clientHosts lists the addresses that can be given to clients, best first. The mesh's best address
// is usually the worst here: it belongs to the radio, and phones are on the node's other network.
func (d Deps) clientHosts() []string {
	stream, _ := d.Settings.ATAKAddrs()
	hosts, ranks := []string{stream.Addr().String()}, map[string]int{}
	if stream.Addr().IsUnspecified() {
		hosts = slices.Clone(d.Hosts())
		for _, host := range hosts {
			ranks[host] = rankAdvertised
		}
		var local []here.Addr
		var mesh []string
		if d.Networks != nil {
			local, mesh = d.Networks()
		}
		usable := here.Best(local, netip.Addr.Is4)
		for _, a := range local {
			host := a.IP.String()
			ranks[host] = rankOf(a, mesh)
			if slices.Contains(usable, a.IP) && !slices.Contains(hosts, host) {
				hosts = append(hosts, host)
			}
		}
	}
	slices.SortStableFunc(hosts, func(a, b string) int { return cmp.Compare(ranks[a], ranks[b]) })
	return slices.DeleteFunc(hosts, func(host string) bool { return atak.CheckHost(host) != nil })
}

func rankOf(a here.Addr, mesh []string) int {
	subnet := netip.PrefixFrom(a.IP, a.Bits)
	hasNodes := slices.ContainsFunc(mesh, func(addr string) bool {
		at, err := netip.ParseAddrPort(addr)
		return err == nil && subnet.Contains(at.Addr().Unmap())
	})
	wifi := slices.ContainsFunc([]string{"wl", "ap", "uap"}, func(p string) bool { return strings.HasPrefix(a.Iface, p) })
	switch {
	case !a.Carrier || a.IP.IsLinkLocalUnicast() || a.Bits > 30: // the last is a tunnel or a modem
		return rankUnplugged
	case hasNodes && wifi:
		return rankMeshWiFi
	case hasNodes:
		return rankMesh
	case wifi:
		return rankWiFi
	}
	return rankLAN
}

func (d Deps) otherHosts(chosen string) []string {
	return slices.DeleteFunc(d.clientHosts(), func(host string) bool { return host == chosen })
}
