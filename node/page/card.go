package page

import (
	"context"
	"slices"
	"strings"

	"outrider/node/api/wire"
	"outrider/node/home"
)

// Card returns the details that are printed on this node's card.
func (p *Page) Card(ctx context.Context) wire.NodeCard {
	info, _ := p.Page(ctx) // without a certificate the card has no address, and the admin page says so
	wifi := home.LoadWiFi(p.d.Folder)
	if i := slices.IndexFunc(info.URLs, func(url string) bool { return strings.Contains(url, "//"+wifi.Address+":") }); i > 0 {
		info.URLs[0], info.URLs[i] = info.URLs[i], info.URLs[0]
	}
	return wire.NodeCard{URLs: info.URLs, Fingerprint: info.CA.Fingerprint, WiFi: wifi.SSID, WiFiPassword: wifi.Password}
}
