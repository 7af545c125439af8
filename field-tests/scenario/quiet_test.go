package scenario_test

import (
	"errors"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"outrider/field-tests/pcap"
	"outrider/field-tests/scenario"
)

// Each node has a route to everywhere, which ends on the emulated air: whatever it wanted
// of an address outside would show there, as a packet or as the question for that address.
func TestD06NodesSpeakToNobodyButEachOther(t *testing.T) {
	f := newField(t, t.Context(), everywhere(scenario.Binary(t)), nil)
	nodes := map[netip.Addr]string{}
	for _, name := range []string{"alpha", "bravo", "charlie"} {
		nodes[f.world.Addr(name, "air")] = name
		if err := f.world.Node(name).Run(t.Context(), exec.Command("ip", "route", "replace", "default", "dev", "air")); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.Raise(t.Context()); err != nil {
		t.Fatal(err)
	}
	err := scenario.Poll(t.Context(), "charlie to meet bravo", func() (bool, error) {
		links, err := f.Charlie.API.Links(t.Context())
		return slices.ContainsFunc(links, func(l scenario.Link) bool { return l.Up }), err
	})
	if err != nil {
		t.Fatal(err)
	}
	f.finish(t)
	for own, name := range nodes {
		others := 0
		for to := range destinations(t, filepath.Join(f.dir, name+".pcap")) {
			if nodes[to] == "" && !to.IsLinkLocalMulticast() && to != netip.MustParseAddr("10.77.0.255") {
				t.Errorf("at %s something is for %v", name, to)
			} else if nodes[to] != "" && to != own {
				others++
			}
		}
		if others == 0 {
			t.Errorf("the capture of %s shows not even its neighbours", name)
		}
	}
}

// destinations are the IPv4 addresses that a capture's frames go to or ask for.
func destinations(t *testing.T, path string) map[netip.Addr]bool {
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	r, err := pcap.NewReader(file)
	found := map[netip.Addr]bool{}
	for err == nil {
		var p pcap.Packet
		if p, err = r.Next(); err == nil && len(p.Data) >= 42 {
			if at := map[string]int{"\x08\x00": 30, "\x08\x06": 38}[string(p.Data[12:14])]; at > 0 { // IPv4, ARP
				found[netip.AddrFrom4([4]byte(p.Data[at:]))] = true
			}
		}
	}
	if !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	return found
}
