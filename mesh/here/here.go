// Package here lists this machine's addresses (Addrs) and ranks them by how well other machines
// can reach them (Best).
package here

import (
	"cmp"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"outrider/mesh/lazyregexp"
)

// An Addr is an IP address of this machine, with the properties of its interface.
type Addr struct {
	IP        netip.Addr
	Iface     string
	Index     int  // the interface's index
	Carrier   bool // the interface has a cable plugged in or a radio associated
	Bridge    bool
	Multicast bool
	Bits      int // length of the subnet prefix
	MTU       int
}

// Addrs lists the addresses of the interfaces that are up.
func Addrs() []Addr {
	ifaces, err := net.Interfaces()
	if err != nil {
		return nil
	}
	var out []Addr
	for _, i := range ifaces {
		addrs, err := i.Addrs()
		if err != nil || i.Flags&net.FlagUp == 0 {
			continue
		}
		at := Addr{
			Iface: i.Name, Index: i.Index, Carrier: i.Flags&net.FlagRunning != 0, Bridge: bridge(i.Name),
			Multicast: i.Flags&net.FlagMulticast != 0, MTU: i.MTU,
		}
		for _, a := range addrs {
			n, ok := a.(*net.IPNet)
			if !ok {
				continue
			}
			if ip, ok := netip.AddrFromSlice(n.IP); ok {
				at.IP = ip.Unmap()
				at.Bits, _ = n.Mask.Size()
				out = append(out, at)
			}
		}
	}
	return out
}

func bridge(iface string) bool {
	_, err := os.Stat(filepath.Join("/sys/class/net", iface, "bridge"))
	return err == nil
}

// Best returns the addresses that the filter accepts, in the order in which another machine
// should try them. It prefers IPv4, then addresses that are not link-local, then interfaces
// with a carrier, then private addresses. It omits the interfaces of containers and virtual
// machines (see Addr.Inner) unless there are no others.
func Best(all []Addr, filter func(netip.Addr) bool) []netip.Addr {
	fit := slices.DeleteFunc(slices.Clone(all), func(a Addr) bool { return !reachable(a.IP) || !filter(a.IP) })
	if outer := slices.DeleteFunc(slices.Clone(fit), Addr.Inner); len(outer) > 0 {
		fit = outer
	}
	slices.SortStableFunc(fit, func(a, b Addr) int { return cmp.Compare(rank(a), rank(b)) })
	var out []netip.Addr
	for _, a := range fit {
		if !slices.Contains(out, a.IP) {
			out = append(out, a.IP)
		}
	}
	return out
}

// reachable reports whether another machine can use ip. An IPv6 link-local address does not
// qualify, because it needs that machine's interface name.
func reachable(ip netip.Addr) bool {
	return !ip.IsLoopback() && !ip.IsUnspecified() && !ip.IsMulticast() && !(ip.Is6() && ip.IsLinkLocalUnicast())
}

// hotspot is the address of every machine that runs a NetworkManager hotspot.
var hotspot = netip.AddrFrom4([4]byte{10, 42, 0, 1})

// rank returns an address's sort key. Lower is better.
func rank(a Addr) (n int) {
	if a.IP.Is6() {
		n += 8
	}
	if a.IP.IsLinkLocalUnicast() {
		n += 4
	}
	if !a.Carrier || a.IP == hotspot {
		n += 2
	}
	if !a.IP.IsPrivate() {
		n++
	}
	return n
}

// Inner reports whether the interface leads only to this machine's containers or virtual
// machines, where many machines use the same addresses. A bridge without a carrier counts as
// such.
func (a Addr) Inner() bool {
	if a.Bridge && !a.Carrier || dockerNet().MatchString(a.Iface) {
		return true
	}
	return slices.ContainsFunc(innerNames, func(p string) bool { return strings.HasPrefix(a.Iface, p) })
}

// The interface names that container and virtual machine software uses. A bridge such as br-lan
// is a real LAN, and does not match.
var (
	innerNames = []string{"docker", "veth", "virbr", "lxc", "lxd", "cni", "podman"}
	dockerNet  = lazyregexp.New(`^br-[0-9a-f]{12}$`)
)
