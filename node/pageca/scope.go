package pageca

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// MaxNames is how many addresses and names one certificate carries.
const MaxNames = 64

// Private lists the address ranges that a web app can have and no Internet site has: RFC 1918,
// 3927, 4193 and 6598.
var Private = []netip.Prefix{
	netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("100.64.0.0/10"), netip.MustParsePrefix("169.254.0.0/16"),
	netip.MustParsePrefix("172.16.0.0/12"), netip.MustParsePrefix("192.168.0.0/16"), netip.MustParsePrefix("fc00::/7"), netip.MustParsePrefix("fe80::/10"),
}

// A Scope holds the name constraints of a node's own CA (RFC 5280, section 4.2.1.10). It includes
// Private, unless it is Exact.
type Scope struct {
	Names []string // DNS names, with their subdomains
	Nets  []netip.Prefix
	Exact bool // the CA certifies no address outside Nets
}

// noAddress keeps an Exact scope from being empty, which would permit every address.
var noAddress = netip.MustParsePrefix("0.0.0.0/32")

// IsPrivate reports whether an address lies in Private.
func IsPrivate(a netip.Addr) bool {
	return slices.ContainsFunc(Private, func(p netip.Prefix) bool { return p.Contains(a) })
}

// implied returns the ranges that a scope has besides Nets.
func (s Scope) implied() []netip.Prefix {
	if s.Exact {
		return []netip.Prefix{noAddress}
	}
	return Private
}

// normalized returns the scope sorted, and without duplicates or ranges that others cover.
func (s Scope) normalized() Scope {
	out := Scope{Nets: slices.Clone(s.implied()), Exact: s.Exact}
	for _, n := range s.Names {
		out.Names = append(out.Names, canonical(n))
	}
	if len(out.Names) == 0 { // a CA without any name constraint could certify every name
		out.Names = []string{"invalid"}
	}
	slices.Sort(out.Names)
	out.Names = slices.Compact(out.Names)
	for _, p := range s.Nets {
		p = p.Masked()
		if p.IsValid() && !slices.ContainsFunc(out.Nets, func(o netip.Prefix) bool { return o.Bits() <= p.Bits() && o.Contains(p.Addr()) }) {
			out.Nets = append(out.Nets, p)
		}
	}
	slices.SortFunc(out.Nets[len(s.implied()):], func(a, b netip.Prefix) int { return strings.Compare(a.String(), b.String()) })
	return out
}

func canonical(host string) string { return strings.ToLower(strings.TrimSuffix(host, ".")) }

func (s Scope) ranges() (out []*net.IPNet) {
	for _, p := range s.Nets {
		out = append(out, &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())})
	}
	return out
}

func (s Scope) text() string { return fmt.Sprint(s.Names, s.Nets) }

// Beyond lists what the CA may certify other than .local names and the ranges of Private: the
// hosts from the node's settings and, in an Exact scope, the node's addresses.
func (c *CA) Beyond() (out []string) {
	if c.scope == nil {
		return nil
	}
	for _, n := range c.scope.Names {
		if !strings.HasSuffix(n, ".local") && n != "invalid" {
			out = append(out, n)
		}
	}
	for _, p := range c.scope.Nets[len(c.scope.implied()):] {
		if p.IsSingleIP() {
			out = append(out, p.Addr().String())
		} else {
			out = append(out, p.String())
		}
	}
	return out
}

// Shared reports whether all nodes of a network have this authority.
func (c *CA) Shared() bool { return c.scope == nil }

// VouchesFor reports whether the CA may certify an address.
func (c *CA) VouchesFor(a netip.Addr) bool {
	a = a.Unmap().WithZone("")
	if !a.IsValid() || a.IsUnspecified() {
		return false
	}
	return c.scope == nil || slices.ContainsFunc(c.scope.Nets, func(p netip.Prefix) bool { return p.Contains(a) })
}

func (c *CA) vouchesForName(host string) bool {
	if c.scope == nil {
		return strings.HasSuffix(host, ".local")
	}
	return slices.ContainsFunc(c.scope.Names, func(n string) bool { return host == n || strings.HasSuffix(host, "."+n) })
}

// Names holds the addresses and host names at which a web app is reached.
type Names struct {
	Addrs []netip.Addr
	Hosts []string
}

// certifiable returns the names and addresses in n that the CA may certify, at most MaxNames of
// them, without IPv6 zones and duplicates.
func (c *CA) certifiable(n Names) (out Names) {
	seen := map[string]bool{}
	add := func(s string) bool {
		if s == "" || seen[s] || len(seen) >= MaxNames {
			return false
		}
		seen[s] = true
		return true
	}
	for _, h := range n.Hosts {
		h = canonical(h)
		if c.vouchesForName(h) && add(h) {
			out.Hosts = append(out.Hosts, h)
		}
	}
	for _, a := range n.Addrs {
		a = a.Unmap().WithZone("")
		if c.VouchesFor(a) && add(a.String()) {
			out.Addrs = append(out.Addrs, a)
		}
	}
	return out
}

// choose selects, from all of the node's names and addresses, those for one client's
// certificate. serverName is the name that the client asked for, or "" if it connected by
// address. cacheKey is the key under which the Keeper stores the certificate.
//
// A node's own CA gives each name a separate certificate. When the settings add a name, devices
// may still have the CA certificate with its former constraints. Those devices then reject only
// the new name's certificate. An Exact scope does the same for addresses.
func (c *CA) choose(serverName string, all Names) (cacheKey string, want Names) {
	if c.scope == nil {
		return "", all
	}
	serverName = canonical(serverName)
	if slices.Contains(all.Hosts, serverName) {
		return serverName, Names{Hosts: []string{serverName}}
	}
	if len(all.Addrs) == 0 {
		return "", all
	}
	if c.scope.Exact {
		cacheKey = all.Addrs[0].String()
	}
	return cacheKey, Names{Addrs: all.Addrs}
}

// covers reports whether all of m is in n.
func (n Names) covers(m Names) bool {
	return !slices.ContainsFunc(m.Addrs, func(a netip.Addr) bool { return !slices.Contains(n.Addrs, a) }) &&
		!slices.ContainsFunc(m.Hosts, func(h string) bool { return !slices.Contains(n.Hosts, h) })
}
