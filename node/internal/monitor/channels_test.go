package monitor

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/identity"
	"outrider/node/internal/base/paths/observe"
	"outrider/node/reach"
)

func TestAFileInSpareAirtimeIsNoOverload(t *testing.T) {
	for name, c := range map[string]struct {
		load, files      int
		backlog, message time.Duration
		want             bool
	}{
		"a large file":           {95, 75, time.Hour, time.Second, false},
		"messages behind a file": {95, 75, time.Hour, time.Minute, true},
		"a burst":                {95, 0, 10 * time.Second, 10 * time.Second, false},
		"positions fill it":      {85, 5, 5 * time.Minute, 0, true},
		"stalled, but idle":      {5, 0, time.Hour, time.Hour, false},
	} {
		s := mesh.ChannelStatus{LoadPercent: c.load, LoadByKind: map[string]int{"files": c.files}, BacklogAge: c.backlog, MessageAge: c.message}
		if got := observe.Overloaded(s); got != c.want {
			t.Errorf("%s: overloaded is %v", name, got)
		}
	}
}

func TestOnlyThinInterfacesAreChannels(t *testing.T) {
	got := channelViews([]reach.Interface{
		{Name: "eth0", Mode: "links", RateBps: 1e9},
		{Name: "vhf", Mode: "broadcast", RateBps: 50_000, Unicast: []netip.Addr{netip.MustParseAddr("192.0.2.7")}},
		{Name: "hf", Mode: "sparse", RateBps: 9580},
	}, []mesh.ChannelStatus{{Name: "vhf", RateBps: 63_800, Airtime: map[string]time.Duration{"files": time.Minute}, LoadByKind: map[string]int{"files": 40}}})
	if len(got) != 2 {
		t.Fatalf("%+v", got)
	}
	if c := got[0]; c.RateText() != "64 kb/s" || c.LoadText() != "files 40 %" || c.AirtimeS["files"] != 60 || len(c.Unicast) != 1 {
		t.Errorf("broadcast: %+v", c)
	}
	if c := got[1]; c.RateText() != "9.6 kb/s" || c.LoadText() != "idle" {
		t.Errorf("sparse: %+v", c)
	}
}

func TestJammedAndUnmeasuredChannelsAreNamed(t *testing.T) {
	one := make([]identity.NodeID, 1)
	got := channelViews([]reach.Interface{
		{Name: "starting", Mode: "measuring"},
		{Name: "fallen", Mode: "measuring", Jammed: true},
		{Name: "filtered", Mode: "broadcast", Unmeasured: true},
		{Name: "shared", Mode: "broadcast"},
		{Name: "deserted", Mode: "broadcast"},
	}, []mesh.ChannelStatus{{Name: "shared", QueueDelay: jammedQueue, Neighbours: one}, {Name: "deserted", QueueDelay: jammedQueue}})
	var states []string
	for _, c := range got {
		states = append(states, fmt.Sprint(c.Interface, " ", c.Jammed, c.Unmeasured))
	}
	if want := []string{"fallen true false", "filtered false true", "shared true false", "deserted false false"}; !slices.Equal(states, want) {
		t.Errorf("got %q, want %q", states, want)
	}
}

func TestSaturatedPathsAreNamedInAnyMode(t *testing.T) {
	far := []netip.Addr{netip.MustParseAddr("192.0.2.7")}
	got := channelViews([]reach.Interface{
		{Name: "eth0", Device: "eth0", Mode: "broadcast"},
		{Name: "eth0/routed", Device: "eth0", Routed: true, Mode: "broadcast", Saturated: far},
		{Name: "eth1/routed", Device: "eth1", Routed: true, Mode: "links", Saturated: far},
		{Name: "eth2/routed", Device: "eth2", Routed: true, Mode: "links"},
	}, nil)
	var states []string
	for _, c := range got {
		states = append(states, fmt.Sprint(c.Interface, " on ", c.Device, c.Saturated))
	}
	if want := []string{"eth0 on []", "eth0/routed on eth0[192.0.2.7]", "eth1/routed on eth1[192.0.2.7]"}; !slices.Equal(states, want) {
		t.Errorf("got %q, want %q", states, want)
	}
}

func TestAChannelThatIsUnfitForSpeechIsNamed(t *testing.T) {
	one := make([]identity.NodeID, 1)
	for _, c := range []struct {
		status mesh.ChannelStatus
		want   bool
	}{
		{mesh.ChannelStatus{SpeechPercent: 70, Neighbours: one}, true},
		{mesh.ChannelStatus{SpeechPercent: 100, Neighbours: one}, false},
		{mesh.ChannelStatus{SpeechPercent: 70}, false}, // its rate is a guess
	} {
		if got := channelViews([]reach.Interface{{Mode: "broadcast"}}, []mesh.ChannelStatus{c.status})[0].UnfitForSpeech; got != c.want {
			t.Errorf("unfit for speech = %t for %+v, want %t", got, c.status, c.want)
		}
	}
}
