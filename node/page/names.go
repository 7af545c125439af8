package page

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/config"
	"outrider/node/pageca"
)

// names returns the names and addresses for the web app's certificate. They include the
// addresses in the setting mesh.advertise, at which others reach this machine although no local
// interface may have them.
func (p *Page) names() pageca.Names {
	n := p.configuredNames()
	n.Addrs = append(n.Addrs, p.addrs()...)
	return n
}

// configuredNames is names without the addresses of the interfaces.
func (p *Page) configuredNames() pageca.Names {
	n := pageca.Names{Hosts: slices.Clone(p.cfg.Page.AllowedHosts)}
	if name := p.localName(); name != "" {
		n.Hosts = append([]string{name}, n.Hosts...)
	}
	for _, s := range slices.Concat(p.cfg.MeshAdvertise(), p.cfg.Page.AllowedHosts) {
		if a, err := netip.ParseAddr(HostOf(s)); err == nil {
			n.Addrs = append(n.Addrs, a)
		}
	}
	return n
}

// HostOf returns an address without its port.
func HostOf(s string) string {
	if host, _, err := net.SplitHostPort(s); err == nil {
		return host
	}
	return s
}

// localName returns the web app's mDNS name on the LAN. That is the configured or default name
// or, if another machine has it, the first free alternative. It is "" if all alternatives are
// taken.
func (p *Page) localName() string {
	if name := p.local.Load(); name != nil {
		return *name
	}
	return wantedName(p.cfg, p.d.ID())
}

func wantedName(c config.Config, id identity.NodeID) string {
	if c.Page.Name != "" {
		return strings.ToLower(c.Page.Name) + ".local"
	}
	return ownName(id) + ".local"
}

// ownName returns a node's default name.
func ownName(id identity.NodeID) string { return "outrider-" + id.String()[:6] }

// HostAllowed reports whether host is the web app's name on the LAN or one of this machine's addresses.
func (p *Page) HostAllowed(host string) bool {
	if host != "" && strings.EqualFold(host, p.localName()) {
		return true
	}
	ip := net.ParseIP(host)
	return slices.ContainsFunc(interfaceIPs(), ip.Equal)
}

// interfaceIPs returns the addresses of this machine that others can reach.
func interfaceIPs() []net.IP {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return nil
	}
	var out []net.IP
	for _, a := range addrs {
		n, ok := a.(*net.IPNet)
		if ok && !n.IP.IsLoopback() && !n.IP.IsLinkLocalUnicast() {
			out = append(out, n.IP)
		}
	}
	return out
}

// addrs returns the addresses of this machine at which the web app is served with TLS, IPv4 first.
func (p *Page) addrs() (out []netip.Addr) {
	for _, l := range p.cfg.Page.Listeners() {
		switch {
		case !l.TLS:
		case l.Addr.Addr().IsUnspecified():
			for _, ip := range interfaceIPs() {
				a, _ := netip.AddrFromSlice(ip)
				a = a.Unmap()
				if a.Is4() == l.Addr.Addr().Is4() {
					out = append(out, a)
				}
			}
		default:
			out = append(out, l.Addr.Addr())
		}
	}
	slices.SortStableFunc(out, func(a, b netip.Addr) int { return a.BitLen() - b.BitLen() })
	return slices.Compact(out)
}

// SecureURLs returns the web app's URLs on the port of page.listen, best first: by address, then by
// name if mDNS is on.
func (p *Page) SecureURLs() []string { return p.urls(first) }

func (p *Page) urls(at port) (out []string) {
	if len(p.tlsAddrs(p.cfg.NextPort)) == 0 {
		return nil
	}
	n := p.cfg.PagePort()
	if at == second {
		n = p.cfg.NextPort(n)
	}
	for _, a := range p.addrs() {
		out = append(out, "https://"+hostPort(a.String(), n)+"/")
	}
	if name := p.localName(); p.cfg.MDNS() && name != "" {
		out = append(out, "https://"+hostPort(name, n)+"/")
	}
	return out
}

// LocalURLs returns the web app's URLs for a browser on this machine.
func (p *Page) LocalURLs() (out []string) {
	for _, l := range p.cfg.Page.Listeners() {
		if !l.TLS {
			out = append(out, "http://"+l.Addr.String()+"/")
		}
	}
	return out
}

// install serves the CA certificate and the instructions for installing it.
func (p *Page) install(w http.ResponseWriter, r *http.Request) {
	if local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		p.cas.reached(local)
	}
	own, shared, at, kept, err := p.cas.state()
	if err != nil {
		http.Error(w, "the certificate cannot be made now", http.StatusInternalServerError)
		return
	}
	h := pageca.Handout{CA: own.CA(), First: p.cas.firstCA(), Pages: func() []string { return reachedFirst(p.urls(at), r) }}
	switch {
	case shared == nil:
	case kept: // the network CA is being phased out, so devices that have it should remove it
		h.Replaced = shared.CA().Name()
	default:
		h.Shared, h.SharedPages = shared.CA(), func() []string { return p.urls(second - at) }
	}
	h.ServeHTTP(w, r)
}

func authorityOf(k *pageca.Keeper) Authority {
	return Authority{Name: k.CA().Name(), Fingerprint: k.CA().Fingerprint(), Thumbprint: k.CA().Thumbprint()}
}
