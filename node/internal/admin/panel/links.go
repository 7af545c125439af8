package panel

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"outrider/mesh/here"
	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/internal/admin/hostwifi"
	"outrider/node/internal/httpapi/httpd"
)

// maxCutOff limits a silence that includes the caller's own link, which the caller cannot end.
const maxCutOff = 24 * time.Hour

// ownLinks names the interfaces that the caller's connection needs.
func (p *Panel) ownLinks(r *httpd.Request) []string {
	if r.Local {
		return nil
	}
	remote, _ := netip.ParseAddrPort(r.RemoteAddr) // the zero value matches no interface
	local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return linksBetween(p.Addrs(), local.AddrPort().Addr().Unmap(), remote.Addr().Unmap())
}

// linksBetween returns the interfaces on the subnet of remote. The address that was called
// decides only for a routed caller: a phone on the hotspot may call the address of the mesh's
// interface, which must still fall silent.
func linksBetween(addrs []here.Addr, local, remote netip.Addr) []string {
	if remote.Zone() != "" {
		return []string{remote.Zone()}
	}
	var adjacent, called []string
	for _, a := range addrs {
		if netip.PrefixFrom(a.IP, a.Bits).Contains(remote) {
			adjacent = append(adjacent, a.Iface)
		}
		if a.IP == local {
			called = append(called, a.Iface)
		}
	}
	if adjacent == nil {
		return called
	}
	slices.Sort(adjacent)
	return slices.Compact(adjacent)
}

func (p *Panel) beginSilence(r *httpd.Request, in wire.NodeSilence) error {
	order := wire.Silence{ForS: in.ForS, WiFiOff: in.WiFiOff}
	if !in.OwnLink {
		order.Except = p.ownLinks(r)
	}
	switch {
	case (in.OwnLink || in.WiFiOff) && in.ForS > int64(maxCutOff/time.Second):
		return httpd.BadRequest("a silence that includes your own link, or switches Wi-Fi off, lasts at most a day")
	case in.WiFiOff && p.WiFi.State() == nil:
		return conflict("this node cannot switch its Wi-Fi off, and has not begun the silence", "begin it without that")
	case !in.OwnLink && !r.Local && order.Except == nil:
		return conflict("the node cannot tell which link reaches this device, and has not begun the silence", "include your own link, or connect to the node directly")
	}
	return p.Silence.Begin(order)
}

func (p *Panel) hotspot(r *httpd.Request) wire.NodeHotspot {
	wifi, own := home.LoadWiFi(p.Home.Place()), p.ownLinks(r)
	inUse := slices.ContainsFunc(p.Addrs(), func(a here.Addr) bool { return a.IP.String() == wifi.Address && slices.Contains(own, a.Iface) })
	return wire.NodeHotspot{SSID: wifi.SSID, Passphrase: wifi.Password, InUse: inUse}
}

func (p *Panel) setHotspot(r *httpd.Request, in wire.NodeHotspotChange) (err error) {
	if err := p.reauthenticate(r, in.Password); err != nil {
		return err
	}
	silences := p.Silence.List()
	wifiOff := slices.ContainsFunc(silences, func(s wire.Silence) bool { return s.WiFiOff })
	switch now := p.hotspot(r); {
	case in.On && (wifiOff || now.SSID == "" && len(silences) > 0):
		return conflict("a hotspot transmits, and the node keeps radio silence", "end the silence first")
	case in.On:
		r.WithoutDeadline(func() { err = p.Helper.HotspotOn(r.Context(), in.SSID, in.Passphrase) })
	case now.InUse:
		return conflict("this device is connected through the hotspot, and could not turn it on again", "connect another way first")
	default:
		r.WithoutDeadline(func() { err = p.Helper.HotspotOff(r.Context()) })
	}
	return err
}

// changeWiFi makes a change on trial. It may cut the caller off, and is then undone.
func (p *Panel) changeWiFi(r *httpd.Request, in wire.NodeWiFiChange) (err error) {
	if err := p.reauthenticate(r, in.Password); err != nil {
		return err
	}
	in.Password = ""
	r.WithoutDeadline(func() { err = p.WiFi.Ask(r.Context(), hostwifi.Request{Change: &in, Trial: true}) })
	return err
}

// endTrial returns the handler that keeps the change on trial, or undoes it.
func (p *Panel) endTrial(request hostwifi.Request) httpd.Handler {
	return p.change(func(r *httpd.Request) (err error) {
		r.WithoutDeadline(func() { err = p.WiFi.Ask(r.Context(), request) })
		return err
	})
}
