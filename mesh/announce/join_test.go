package announce

import (
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"outrider/mesh/here"
)

func TestAQuietInterfaceJoinsNoGroup(t *testing.T) {
	var joined []string
	socket := newGroupSocket(nil, group4, nil, func(i *net.Interface) error {
		joined = append(joined, i.Name)
		return nil
	})
	quiet := "radio0"
	c := Config{Pace: time.Second, Quiet: func(iface string) bool { return iface == quiet }}
	a := &Announcer{c: c, sockets: []*groupSocket{socket}, talk: newTalker(c)}
	socket.follow([]here.Addr{
		{IP: netip.MustParseAddr("192.0.2.1"), Index: 2, Iface: "radio0", Multicast: true, Carrier: true},
		{IP: netip.MustParseAddr("198.51.100.1"), Index: 3, Iface: "eth0", Multicast: true, Carrier: true},
	}, func(here.Addr) bool { return true })

	for _, want := range [][]string{{"eth0"}, {"eth0", "radio0"}, {"eth0", "radio0"}} {
		a.followQuiet(time.Now())
		if !slices.Equal(joined, want) {
			t.Fatalf("joined = %v, want %v", joined, want)
		}
		quiet = ""
	}
}
