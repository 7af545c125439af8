package hotspot

import (
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"

	"outrider/mesh/here"
)

// ErrAddress means that an address does not suit a hotspot.
var ErrAddress = errors.New("the hotspot's address must be a private IPv4 address that ends in 1 to 254, such as 10.77.3.1")

// newAddress draws one of 16,384 addresses from 10.64.0.1 to 10.127.255.1, so that one node's CA
// does not cover another's hotspot. It avoids the subnets of the machine's addresses. If those
// leave no room, it draws from 172.16.0.0/12.
func newAddress(own []here.Addr) string {
	for range 100 {
		addr := netip.AddrFrom4([4]byte{10, 64 + rand.N[byte](64), byte(rand.N(256)), 1})
		if !slices.ContainsFunc(own, func(o here.Addr) bool { return netip.PrefixFrom(o.IP, min(o.Bits, 24)).Contains(addr) }) {
			return addr.String()
		}
	}
	return netip.AddrFrom4([4]byte{172, 16 + rand.N[byte](16), byte(rand.N(256)), 1}).String()
}

func validAddress(text string) bool {
	addr, err := netip.ParseAddr(text)
	return err == nil && addr.Is4() && addr.IsPrivate() && addr.As4()[3] != 0 && addr.As4()[3] != 255
}
