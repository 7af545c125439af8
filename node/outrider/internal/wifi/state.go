package wifi

import (
	"time"

	"outrider/mesh/here"
	"outrider/node/api/wire"
)

// state describes the machine for the node and for `outrider wifi`.
func (s *service) state() wire.NodeWiFi {
	settings, l, addrs := s.store.settings(), &s.shared.links, here.Addrs()
	out := wire.NodeWiFi{Links: s.linkState(), Children: l.children(), Network: settings.Network, Ports: []wire.NodePort{}}
	out.UndoInS = int(s.store.trialLeft().Round(time.Second) / time.Second)
	if l.associated {
		out.Parent, out.Signal = l.link.SSID, l.signal
	}
	if s.mesh.supplicant != nil {
		out.Mesh = meshInterface
	}
	for _, a := range s.adapters {
		if own := addressesOf(addrs, a.iface); len(own) > 0 && s.profiles.isFor(joinName, a.iface) {
			out.Joined = own[0]
		}
	}
	for _, name := range ethernetPorts() {
		port := wire.NodePort{Name: name, Addresses: addressesOf(addrs, name)}
		if fixed, ok := settings.Ports[name]; ok {
			port.Fixed = fixed.String()
		}
		out.Ports = append(out.Ports, port)
	}
	if s.unclaimed != nil {
		out.Problems = append(out.Problems, s.unclaimed.Error())
	}
	for _, r := range s.retries() {
		if r.err != nil {
			out.Problems = append(out.Problems, r.err.Error())
		}
	}
	if settings.Network != "" && s.shared.outOfRange {
		out.Problems = append(out.Problems, "the Wi-Fi network is not in range on 2.4 GHz")
	}
	if l.sameSubnet {
		out.Problems = append(out.Problems, "a node in range has the same hotspot address, so the two cannot link: choose another, as in `outrider hotspot on --address 10.77.9.1`")
	}
	return out
}

func (s *service) linkState() string {
	l, silent := &s.shared.links, s.store.silences()
	switch {
	case !s.store.settings().Links:
		return "off"
	case silent.wifiOff() || silent.cover(s.shared.adapter.iface):
		return "silent"
	case s.shared.channel != 0:
		return "joined"
	case l.tree == nil:
		return "waiting"
	case l.associated || l.children() > 0:
		return "linked"
	}
	return "searching"
}
