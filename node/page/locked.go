package page

import (
	"crypto/tls"
	"errors"
	"net/netip"
	"slices"

	"outrider/node/pageca"
)

// Certificates issues server certificates under a new key, for use while the node's CA is
// locked away: one for each of the node's addresses, then one for each of its names. Recent addresses
// count, since an interface may be down just now. It also returns the name that the node asks for by mDNS.
func (p *Page) Certificates() (certs []tls.Certificate, mdnsName string, err error) {
	own, _, _, _, err := p.cas.state()
	if err != nil {
		return nil, "", err
	}
	names, local := p.configuredNames(), p.addrs()
	names.Addrs = slices.DeleteFunc(names.Addrs, func(a netip.Addr) bool { return slices.Contains(local, a) })
	keeper, err := pageca.NewKeeper(own.CA(), func() pageca.Names { return names }, p.d.Now, nil)
	if err != nil {
		return nil, "", err
	}
	issue := func(name string, addr netip.Addr) {
		cert, failed := keeper.Certificate(name, addr)
		if failed == nil {
			certs = append(certs, *cert)
		}
		err = errors.Join(err, failed)
	}
	for _, addr := range p.cas.withRecent(local) {
		issue("", addr)
	}
	for _, name := range names.Hosts {
		issue(name, netip.Addr{})
	}
	return certs, wantedName(p.cfg, p.d.ID()), err
}
