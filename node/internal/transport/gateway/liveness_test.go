package gateway

import (
	"slices"
	"testing"

	"outrider/mesh/identity"
	"outrider/node/internal/base/paths"
	"outrider/node/internal/base/paths/observe"
)

func TestOnlyNeighboursThatNeedAPacketRadioShareNoWork(t *testing.T) {
	lan, slowLink, ipRadio, packetOnly := identity.NodeID{1}, identity.NodeID{2}, identity.NodeID{3}, identity.NodeID{4}
	all := []identity.NodeID{lan, slowLink, ipRadio, packetOnly}
	ways := observe.Fixed(paths.State{
		Links: []paths.Link{{Peer: lan}, {Peer: slowLink, RateBps: 64_000}},
		Radios: []paths.Radio{
			{Channel: paths.Channel{Name: "air", RateBps: 64_000, Nodes: 2}, Neighbours: []identity.NodeID{ipRadio}},
			{Channel: paths.Channel{Name: "lora", RateBps: 1000, Nodes: 5, Packet: true}, Neighbours: all},
		},
	})
	if got, want := withoutPacketRadios(all, ways), all[:3]; !slices.Equal(got, want) {
		t.Errorf("neighbours that may share work = %v, want %v", got, want)
	}
}
