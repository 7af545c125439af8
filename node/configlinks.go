package node

import (
	"context"
	"slices"
	"strings"

	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/internal/configlink"
	"outrider/node/rules"
)

func configLinks(n *member) configlink.Service {
	return configlink.Service{
		Self: n.home.ID(), Settings: n.cfg, Clock: n.clock, Roster: n.roster, Admin: n.admin, Policies: rules.Service{Deps: n.rulesDeps()}, Fleet: n.fleet, Control: n.control,
	}
}

// nodeCard collects what is printed on this node's card.
func nodeCard(n *member) func(context.Context) wire.NodeCard {
	return func(ctx context.Context) wire.NodeCard {
		page, _ := n.pageDoor.Page(ctx) // without a certificate the card has no address, and the admin page says so
		wifi := home.LoadWiFi(n.home.Place())
		if i := slices.IndexFunc(page.URLs, func(url string) bool { return strings.Contains(url, "//"+wifi.Address+":") }); i > 0 {
			page.URLs[0], page.URLs[i] = page.URLs[i], page.URLs[0]
		}
		return wire.NodeCard{URLs: page.URLs, Fingerprint: page.CA.Fingerprint, WiFi: wifi.SSID, WiFiPassword: wifi.Password}
	}
}
