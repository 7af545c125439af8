package gossip

import (
	"net/netip"
	"slices"
	"testing"

	"outrider/mesh/here"
)

func TestACableWithoutDHCPIsAdvertisedBesideTheHotspot(t *testing.T) {
	cable, hotspot := netip.MustParseAddr("169.254.10.1"), netip.MustParseAddr("10.71.1.1")
	p := placeAmong([]here.Addr{
		{Iface: "eth0", IP: cable, Bits: 16, Carrier: true},
		{Iface: "eth0", IP: netip.MustParseAddr("fe80::1"), Bits: 64, Carrier: true},
		{Iface: "wlan0", IP: hotspot, Bits: 24, Carrier: true},
	}, false, 7413)
	if p.at.Addr() != hotspot || len(p.more) != 1 || !slices.Equal(p.more[0], cable.AsSlice()) {
		t.Errorf("the place is %v and %v, want %v and %v", p.at, p.more, hotspot, cable)
	}
}
