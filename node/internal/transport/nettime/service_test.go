package nettime

import (
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/internal/base/paths"
	"outrider/node/internal/base/paths/observe"
)

func TestAnswersAreSpreadByThePathToTheNeighbours(t *testing.T) {
	three := []identity.NodeID{{1}, {2}, {3}}
	lan := []paths.Link{{Peer: three[0]}, {Peer: three[1]}, {Peer: three[2]}}
	radio := func(bps uint64) []paths.Radio {
		return []paths.Radio{{Channel: paths.Channel{Name: "air", RateBps: bps, Nodes: 4, Packet: true}, Neighbours: three}}
	}
	for name, c := range map[string]struct {
		media paths.State
		want  time.Duration
	}{
		"a LAN":                        {paths.State{Links: lan}, time.Second},
		"a LAN and a spare radio":      {paths.State{Links: lan, Radios: radio(1600)}, time.Second},
		"one neighbour needs a radio":  {paths.State{Links: lan[:2], Radios: radio(1600)}, 8 * time.Second},
		"a fast radio":                 {paths.State{Radios: radio(64_000)}, time.Second},
		"a radio too slow for answers": {paths.State{Radios: radio(100)}, tolerance / 2},
	} {
		if got := answerWindow(three, observe.Fixed(c.media)); got != c.want {
			t.Errorf("%s: window = %v, want %v", name, got, c.want)
		}
	}
}
