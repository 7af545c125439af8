package observe

import (
	"reflect"
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/node/internal/base/paths"
)

func TestMediaTellsLinksFromRadios(t *testing.T) {
	core, lan, slow, heard := identity.NodeID{9}, identity.NodeID{1}, identity.NodeID{2}, identity.NodeID{3}
	wifi := identity.NodeID{5}
	got := Media([]mesh.Neighbour{
		{Peer: lan, Link: 1, Rate: 1e7},
		{Peer: slow, Link: 2, Rate: 1200, OverRadio: true},
		{Peer: wifi, Link: 5, Class: cla.WiFi, Rate: 250_000, OverRadio: true},
		{Peer: heard, OverRadio: true},
		{Peer: core, Link: 3},
		{Peer: identity.NodeID{4}, Link: 4, Addr: mesh.StickAddr},
	}, []mesh.ChannelStatus{{
		Name: "air", RateBps: 64_000, Neighbours: []identity.NodeID{heard}, Airtime: map[string]time.Duration{"urgent": 1, "messages": 2, "files": 4},
	}}, core)
	want := paths.State{
		Core: true, Links: []paths.Link{{Peer: lan}, {Peer: slow, RateBps: 9600}, {Peer: wifi}},
		Radios: []paths.Radio{{Channel: paths.Channel{Name: "air", RateBps: 64_000, Nodes: 2, Mail: 3}, Neighbours: []identity.NodeID{heard}}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("Media = %+v, want %+v", got, want)
	}
}
