package calls

import (
	"errors"
	"strings"
	"testing"
	"time"

	"outrider/media"
	"outrider/media/cascade"
	"outrider/mesh"
	"outrider/mesh/identity"
)

func TestACallThatDoesNotFitIsRefusedWithTheReason(t *testing.T) {
	callee, other := identity.NodeID{1}, identity.NodeID{2}
	radio := func(neighbour identity.NodeID, kbps uint64, keying time.Duration, calls int) []mesh.ChannelStatus {
		return []mesh.ChannelStatus{{Name: "vhf", Neighbours: []identity.NodeID{neighbour}, RateBps: kbps * 1000, Keying: keying, CallPercent: calls}}
	}
	for name, c := range map[string]struct {
		kbps     int // of the route
		channels []mesh.ChannelStatus
		linked   bool
		want     error
		words    string
	}{
		"no radio":                   {kbps: 64},
		"no route":                   {want: media.ErrNoLink},
		"a free channel":             {kbps: 256, channels: radio(callee, 256, 0, 0)},
		"a second call":              {kbps: 256, channels: radio(callee, 256, 0, 44)},
		"Wi-Fi beside a slow radio":  {kbps: 20_000, channels: radio(callee, 32, 0, 0), linked: true},
		"a link to another callee":   {kbps: 64, channels: radio(other, 64, 0, 0), linked: true},
		"one of two channels fits":   {kbps: 100, channels: append(radio(callee, 64, 0, 0), radio(callee, 256, 0, 0)...)},
		"too slow for one direction": {kbps: 32, channels: radio(callee, 32, 0, 0), want: media.ErrNoLink, words: "350 % of the airtime on vhf"},
		"too slow to be dialled":     {channels: radio(callee, 8, 0, 0), want: media.ErrNoLink, words: "on vhf"},
		"too slow for both":          {kbps: 64, channels: radio(callee, 64, 0, 0), want: errNoAirtime, words: "175 %"},
		"slow to key":                {kbps: 256, channels: radio(callee, 256, 20*time.Millisecond, 0), want: errNoAirtime, words: "243 %"},
		"a third call":               {kbps: 256, channels: radio(callee, 256, 0, 88), want: errNoAirtime, words: "2 % are free"},
		"behind a neighbour":         {kbps: 64, channels: radio(other, 64, 0, 0), want: errNoAirtime, words: "on vhf"},
	} {
		got := routeRefusal(cascade.Way{Node: callee, Rate: c.kbps * 1000}, c.channels, c.linked)
		if !errors.Is(got, c.want) || got != nil && !strings.Contains(got.Error(), c.words) {
			t.Errorf("%s: refusal = %v, want %v with %q", name, got, c.want, c.words)
		}
	}
}
