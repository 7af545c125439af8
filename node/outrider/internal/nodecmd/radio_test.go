package nodecmd

import (
	"slices"
	"strings"
	"testing"

	"outrider/node/api/wire"
)

func TestStatusDescribesAChannel(t *testing.T) {
	got := radioLines(wire.Channel{
		Interface: "eth1", Mode: "broadcast", RateBps: 63_800, Neighbours: 7, LoadPercent: 82, LossPercent: 9,
		LoadByKind: map[string]int{"files": 61, "overhead": 15, "positions": 4, "messages": 2, "keys": 0},
		Backlog:    12, BacklogBytes: 148_000, BacklogAgeS: 21, Unicast: []string{"192.0.2.7"},
	})
	want := []string{
		"eth1: 64 kb/s, broadcast to 7 nodes, load 82 %, loss 9 %",
		"airtime: files 61 %, overhead 15 %, positions 4 %, messages 2 %",
		"backlog: 12 items, 148 kB, oldest 21s",
		"unicast: 192.0.2.7",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestStatusNamesNodesThatAreHeardWithoutALink(t *testing.T) {
	got := contactLine(wire.Status{Banner: wire.Banner{State: "alone"}, FailingDials: []wire.NamedNode{{Name: "bravo"}}})
	if got != "none; heard, but no link comes up: bravo (see outrider doctor)" {
		t.Error(got)
	}
}

func TestStatusNamesTheStateOfAChannel(t *testing.T) {
	for want, c := range map[string]wire.Channel{
		"vhf: jammed; waiting":           {Mode: "measuring", RateBps: 1e8, Jammed: true},
		"jammed: the radios' queues":     {Mode: "broadcast", Jammed: true},
		"unfit for speech: push-to-talk": {Mode: "broadcast", UnfitForSpeech: true},
		"unmeasured: the rate":           {Mode: "broadcast", Unmeasured: true},
		"routed unicast to 5 nodes":      {Mode: "broadcast", Device: "eth0", Neighbours: 5},
		"saturated path to 192.0.2.7 (":  {Mode: "broadcast", Device: "eth0", Saturated: []string{"192.0.2.7"}},
		"using links\nsaturated path to": {Mode: "links", Device: "eth0", Saturated: []string{"192.0.2.7"}},
		"vhf: 6.5 kb/s, keying 300 ms":   {Mode: "broadcast", RateBps: 6500, KeyingMS: 300},
	} {
		c.Interface = "vhf"
		if got := strings.Join(radioLines(c), "\n"); !strings.Contains(got, want) {
			t.Errorf("no %q in %q", want, got)
		}
	}
}
