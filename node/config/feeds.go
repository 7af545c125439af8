package config

import (
	"net/netip"

	"outrider/atak/feed"
)

// meshRates are the default numbers of tracks a minute that a TAK feed sends into the mesh, by
// profile. Each track is an encrypted message.
var meshRates = map[string]int{ProfileLAN: 60, ProfileWiFi: 30, ProfileRadio: 2}

// Feeds returns the entries of atak.feeds. The configuration must be valid.
func (c Config) Feeds() (out []feed.Spec) {
	for _, entry := range c.ATAK.Feeds {
		s, err := feed.Parse(entry)
		if err != nil {
			continue // Validate has refused it already
		}
		if s.Mesh < 0 {
			s.Mesh = meshRates[c.Profile]
		}
		out = append(out, s)
	}
	return out
}

func (v *validator) feeds(entries []string) {
	const key, hint = "atak.feeds", `for example "udp://127.0.0.1:8087?name=planes&group=Air"; see outrider help feeds`
	v.count(key, len(entries), 0, feed.MaxFeeds)
	names := map[string]bool{}
	for _, entry := range entries {
		s, err := feed.Parse(entry)
		switch {
		case err != nil:
			v.fail(key, hint, "%q: %v", shorten(entry), err)
		case names[s.Name]:
			v.fail(key, "", "two feeds are called %s", s.Name)
		}
		names[s.Name] = true
	}
}

// portMulticast is the name of the multicast ports, which all TAK programs on a machine share.
const portMulticast = "atak-multicast"

func (c Config) feedPorts() (out []Port) {
	row := func(name, proto string, at netip.AddrPort, use string) {
		out = append(out, Port{name, proto, at.Port(), at.Addr(), "atak.feeds", true, use})
	}
	multicast := false
	for _, s := range c.Feeds() {
		switch s.Way {
		case feed.TLS:
			row("feed-"+s.Name, "tcp", s.Listen, "tracks of a feed, TLS")
		case feed.TCP, feed.UDP:
			row("feed-"+s.Name, string(s.Way), s.Listen, "tracks of a feed, in the clear")
		case feed.Multicast:
			multicast = true
		}
	}
	if multicast {
		row(portMulticast, "udp", netip.AddrPortFrom(anyAddr, feed.Situation.Port()), "positions and objects of TAK clients, multicast in the clear")
		row(portMulticast, "udp", netip.AddrPortFrom(anyAddr, feed.Beacons.Port()), "nodes agree which of them bridges the multicast")
		row(portMulticast, "udp", netip.AddrPortFrom(anyAddr, feed.Chat.Port()), "chat of TAK clients, multicast in the clear")
	}
	return out
}
