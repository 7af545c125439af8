package tak

import (
	"net/netip"
	"strings"
	"testing"

	"outrider/mesh/here"
	"outrider/node/config"
)

func TestClientsAreSentToTheirOwnNetwork(t *testing.T) {
	on := func(iface, ip string) here.Addr {
		return here.Addr{Iface: iface, IP: netip.MustParseAddr(ip), Bits: 24, Carrier: true}
	}
	radio, lan, wifi, unplugged := on("eth0", "10.0.0.1"), on("eth1", "192.168.1.1"), on("wlan0", "10.42.0.1"), on("eth2", "10.9.0.1")
	unplugged.Carrier = false
	for name, c := range map[string]struct {
		local                  []here.Addr
		advertised, mesh, want string
	}{
		"a node on the first link": {[]here.Addr{radio, lan}, "10.0.0.1 192.168.1.1", "10.0.0.2:7411", "192.168.1.1 10.0.0.1"},
		"only the mesh advertised": {[]here.Addr{radio, lan}, "10.0.0.1", "10.0.0.1:7411", "192.168.1.1 10.0.0.1"},
		"a hotspot, no node yet":   {[]here.Addr{radio, wifi}, "10.0.0.1 10.42.0.1", "", "10.42.0.1 10.0.0.1"},
		"a mesh over Wi-Fi":        {[]here.Addr{wifi, lan}, "10.42.0.1", "10.42.0.2:7411", "192.168.1.1 10.42.0.1"},
		"one network for all":      {[]here.Addr{unplugged, on("docker0", "172.17.0.1"), radio}, "10.0.0.1", "10.0.0.2:7411", "10.0.0.1 10.9.0.1"},
		"behind a router":          {[]here.Addr{lan}, "node.example", "node.example:7411", "node.example 192.168.1.1"},
	} {
		d := Deps{
			Settings: config.Default(), Hosts: func() []string { return strings.Fields(c.advertised) },
			Networks: func() ([]here.Addr, []string) { return c.local, strings.Fields(c.mesh) },
		}
		if got := strings.Join(d.clientHosts(), " "); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
