package page

import (
	"net"
	"net/netip"
	"slices"

	"outrider/node/pageca"
)

// maxFormerAddrs is how many addresses the CA keeps certifying after the node has lost them, so
// that an interface that comes and goes does not change the CA's certificate.
const maxFormerAddrs = 4

// cover makes the node's CA certify its current private addresses, among them dialled if that is
// valid. A new address changes the CA's certificate but not its key, so devices with the former
// certificate can still use the former addresses. a.mu must be held.
func (a *authorities) cover(dialled netip.Addr) {
	if !a.rec.Exact {
		return
	}
	var current []string
	for _, addr := range append(a.names().Addrs, dialled) {
		if pageca.IsPrivate(addr) && !slices.Contains(current, addr.String()) {
			current = append(current, addr.String())
		}
	}
	switch {
	case !a.rec.Issued:
		a.rec.Issued, a.rec.First = true, current
	case len(without(current, a.rec.Addrs)) == 0:
		return
	default:
		a.d.Log.Info("the web app's CA covers a new address; devices that use it need the new certificate (outrider web)")
	}
	former := without(a.rec.Addrs, current)
	a.rec.Addrs = append(current, former[:min(len(former), maxFormerAddrs)]...)
	a.own = nil
	if err := a.save(a.rec); err != nil {
		a.d.Log.Warn("cannot record the addresses of the web app's CA", "err", err)
	}
}

// withRecent appends the other addresses that the node's CA certifies.
func (a *authorities) withRecent(addrs []netip.Addr) []netip.Addr {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, text := range a.rec.Addrs {
		if addr, err := netip.ParseAddr(text); err == nil && !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// firstCA returns the node's CA as it was first made, or nil if no address was added since.
func (a *authorities) firstCA() *pageca.CA {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(without(a.rec.Addrs, a.rec.First)) == 0 {
		return nil
	}
	ca, _ := a.ownCA(a.rec.First) // fails only if the current certificate does too
	return ca
}

func (a *authorities) ownCA(addrs []string) (*pageca.CA, error) {
	return pageca.NewOwn([32]byte(a.rec.Seed), ownName(a.d.ID()), a.scope(addrs))
}

func without(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return slices.Contains(others, s) })
}

// leafNames returns what a server certificate names besides the address that the client dialled.
// Under an exact CA that omits the other interfaces: a device rejects the whole certificate for
// one address that its copy of the CA does not cover.
func (a *authorities) leafNames() func() pageca.Names {
	if !a.rec.Exact {
		return a.names
	}
	return func() pageca.Names {
		n := a.names()
		for _, ip := range interfaceIPs() {
			n.Addrs = slices.DeleteFunc(n.Addrs, func(addr netip.Addr) bool { return ip.Equal(addr.AsSlice()) })
		}
		return n
	}
}

// reached makes the node's CA cover the local address of a client's connection.
func (a *authorities) reached(local net.Addr) {
	at, _ := netip.ParseAddrPort(local.String())
	dialled := at.Addr().Unmap().WithZone("")
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.own == nil || pageca.IsPrivate(dialled) && !a.own.CA().VouchesFor(dialled) {
		a.cover(dialled)
	}
}
