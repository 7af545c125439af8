package doctor

import (
	"strings"
	"testing"
	"time"

	"outrider/node/api/wire"
)

func TestRadioFindings(t *testing.T) {
	on := func(c wire.Channel) []wire.Channel {
		c.Interface, c.Mode, c.RateBps, c.Neighbours = "vhf", "broadcast", 64_000, 7
		return []wire.Channel{c}
	}
	full := on(wire.Channel{Overloaded: true, LoadPercent: 90, BacklogAgeS: 180, LoadByKind: map[string]int{"overhead": 45, "positions": 40, "files": 5}})
	stalled := on(wire.Channel{LoadPercent: 4, BacklogAgeS: 600})
	sparse := []wire.Channel{{Interface: "hf", Mode: "sparse", RateBps: 9600}}
	deaf := wire.BlockedPath{Address: "192.0.2.7", Method: "multicast", Direction: "to"}
	mute := wire.BlockedPath{Address: "192.0.2.8", Method: "multicast", Direction: "from"}
	noSubnet := wire.BlockedPath{Address: "192.0.2.9", Method: "subnet", Direction: "both"}
	cutOff := []wire.BlockedPath{{Address: "192.0.2.7", Method: "both"}}
	routed := func(mode string, saturated ...string) []wire.Channel {
		return []wire.Channel{{Interface: "eth0/routed", Device: "eth0", Mode: mode, Saturated: saturated}}
	}
	silence := wire.Silences{Silences: []wire.Silence{{Links: []string{"eth0"}}}}
	for name, c := range map[string]struct {
		radio     Radio
		id, words string
	}{
		"a file in spare airtime": {radio: Radio{Channels: on(wire.Channel{LoadPercent: 95, LossPercent: 10, BacklogAgeS: 900})}},
		"alone":                   {radio: Radio{Channels: sparse}},
		"alone on one of two":     {radio: Radio{Channels: append(on(wire.Channel{}), sparse...), Contacts: 7}},
		"held back by a call":     {radio: Radio{Channels: stalled, InCall: true}},
		"multicast is enough":     {radio: Radio{Channels: on(wire.Channel{Blocked: []wire.BlockedPath{noSubnet}})}},
		"slow, and nobody talks":  {radio: Radio{Channels: on(wire.Channel{UnfitForSpeech: true})}},
		"silent behind a router":  {radio: Radio{Channels: routed("sparse", "192.0.2.7"), Silence: silence}},
		"rare stalls":             {radio: Radio{Stalls: 4}},

		"full":             {Radio{Channels: full}, "channel-full", "3m0s old. Airtime: overhead 45 %, positions 40 %, files 5 %. Share positions less often"},
		"jammed":           {Radio{Channels: on(wire.Channel{Jammed: true, Overloaded: true})}, "channel-jammed", "on vhf is jammed"},
		"unmeasured":       {Radio{Channels: on(wire.Channel{Unmeasured: true})}, "channel-unmeasured", "heard on vhf"},
		"unfit for speech": {Radio{Channels: on(wire.Channel{UnfitForSpeech: true, TalkOpen: true})}, "channel-unfit-for-speech", "vhf (64 kb/s) is unfit for speech"},
		"saturated radio":  {Radio{Channels: routed("broadcast", "192.0.2.7")}, "path-saturated", "eth0/routed is saturated"},
		"saturated link":   {Radio{Channels: routed("links", "192.0.2.7")}, "path-saturated", "on the way to 192.0.2.7"},
		"no routed frames": {Radio{Channels: routed("sparse"), Contacts: 2}, "routed-frames-lost", "answer probes on eth0/routed"},
		"lossy":            {Radio{Channels: on(wire.Channel{LossPercent: 40})}, "channel-loss", "vhf loses 40 %"},
		"no broadcast":     {Radio{Channels: sparse, Contacts: 2}, "broadcast-blocked", "hf (9.6 kb/s)"},
		"earlier release":  {Radio{Channels: on(wire.Channel{Unicast: []string{"192.0.2.7"}})}, "channel-unicast-nodes", "192.0.2.7"},
		"no multicast":     {Radio{Channels: on(wire.Channel{Blocked: []wire.BlockedPath{deaf, mute}})}, "multicast-lost", "pass to 192.0.2.7 or from 192.0.2.8."},
		"both needed":      {Radio{Channels: on(wire.Channel{Blocked: []wire.BlockedPath{deaf, noSubnet}})}, "multicast-lost, subnet-broadcast-lost", "does not pass to "},
		"deaf neighbour":   {Radio{Channels: on(wire.Channel{Unicast: []string{"192.0.2.7"}, Blocked: cutOff})}, "broadcast-lost", "between this node and 192.0.2.7"},
		"deaf itself":      {Radio{Channels: []wire.Channel{{Interface: "hf", Mode: "sparse", Blocked: cutOff}}, Contacts: 1}, "broadcast-lost", "On hf, neither"},
		"dials fail":       {Radio{FailingDials: []string{"bravo"}}, "dials-failing", "bravo"},
		"stalled channel":  {Radio{Channels: stalled}, "mtu-black-hole", "10m0s old"},
		"stalled links":    {Radio{Stalls: 20}, "mtu-black-hole", "20 links"},
	} {
		got := checkRadio(t.Context(), Env{Running: Running{Uptime: time.Hour, Radio: c.radio}})
		if join(ids(got)) != c.id {
			t.Errorf("%s: found %v, want %q", name, ids(got), c.id)
		}
		for _, f := range got {
			if text := f.Sentence + " " + f.Cure; !strings.Contains(text, c.words) || strings.Contains(text, "{") {
				t.Errorf("%s: %s", name, text)
			}
		}
	}
}
