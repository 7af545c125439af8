package paths

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/wake"
)

var self, staff, clerk, patrol, distant = identity.NodeID{1}, identity.NodeID{2}, identity.NodeID{3}, identity.NodeID{4}, identity.NodeID{5}

func on(nodes ...identity.NodeID) (readers []Reader) {
	for _, id := range nodes {
		readers = append(readers, Reader{Nodes: []identity.NodeID{id}})
	}
	return readers
}

func withRadio(node identity.NodeID) []Reader {
	return []Reader{{Nodes: []identity.NodeID{node}, PacketRadio: true}}
}

func ipRadio(neighbours ...identity.NodeID) Radio {
	return Radio{Channel{Name: "air", RateBps: 9600, Nodes: len(neighbours) + 1}, neighbours}
}

func lora(neighbours ...identity.NodeID) Radio {
	return Radio{Channel{Name: "lora", RateBps: 1200, Nodes: len(neighbours) + 1, Packet: true}, neighbours}
}

// behind is a map with one node behind a bridge. A rate of 0 stands for links.
type behind struct {
	node, bridge identity.NodeID
	rateBps      uint64
}

func (b behind) Beyond(id identity.NodeID) (identity.NodeID, bool, bool) {
	return b.bridge, b.rateBps > 0, id == b.node
}

func (b behind) Slowest([]identity.NodeID) (identity.NodeID, uint64) { return b.bridge, b.rateBps }

// A summary is the part of a Path that decides about pacing.
type summary struct {
	known            bool
	rateBps          uint64
	channel          string
	packet, possible bool
}

func summarise(p Path) summary {
	return summary{p.Known, p.RateBps, p.Channel.Name, p.Packet, p.PacketPossible}
}

func TestPaths(t *testing.T) {
	lan := []Link{{Peer: staff}}
	fast, overLoRa := summary{known: true}, summary{true, 1200, "lora", true, true}
	spare := State{Links: lan, Radios: []Radio{lora(staff)}, PacketRadio: true}
	gate := State{Links: lan, Radios: []Radio{lora(staff, patrol)}, PacketRadio: true}
	for name, c := range map[string]struct {
		cfg     Config
		state   State
		readers []Reader
		want    summary
	}{
		"a user of this node":                {state: gate, readers: on(self), want: fast},
		"beside a spare radio":               {state: spare, readers: withRadio(staff), want: fast},
		"beside a radio to a patrol":         {state: gate, readers: withRadio(staff), want: fast},
		"the patrol":                         {state: gate, readers: on(patrol), want: overLoRa},
		"staff and patrol":                   {state: gate, readers: on(staff, patrol), want: overLoRa},
		"an unknown node":                    {state: gate, readers: []Reader{{}}, want: summary{false, 1200, "lora", true, true}},
		"a patrol out of range":              {state: spare, readers: on(patrol), want: summary{possible: true}},
		"only the core and an idle radio":    {state: State{Core: true, Radios: []Radio{lora()}, PacketRadio: true}, readers: on(distant), want: summary{possible: true}},
		"alone with a radio":                 {state: State{Radios: []Radio{lora()}, PacketRadio: true}, readers: on(patrol), want: summary{packet: true, possible: true}},
		"an absent reader with a radio":      {state: State{Links: lan}, readers: withRadio(patrol), want: summary{false, AssumedPacketBps, "", true, true}},
		"an absent reader, and no radio":     {state: State{Links: lan}, readers: on(patrol), want: summary{}},
		"an absent reader, nodes joining":    {state: State{Links: lan, JoiningBps: 2400}, readers: on(patrol), want: summary{rateBps: 2400}},
		"beside nodes that are joining":      {state: State{Links: lan, JoiningBps: 2400}, readers: on(staff), want: fast},
		"an absent reader, radio profile":    {cfg: Config{ProfileBps: 64_000}, readers: on(patrol), want: summary{rateBps: 64_000}},
		"an IP radio before a packet one":    {state: State{Radios: []Radio{lora(patrol), ipRadio(patrol)}, PacketRadio: true}, readers: on(patrol), want: summary{known: true, rateBps: 9600, channel: "air"}},
		"a slow link":                        {state: State{Links: []Link{{patrol, 20_000}}}, readers: on(patrol), want: summary{known: true, rateBps: 20_000}},
		"a link over the IP radio":           {state: State{Links: []Link{{patrol, 64_000}}, Radios: []Radio{ipRadio(patrol)}}, readers: on(patrol), want: summary{known: true, rateBps: 9600, channel: "air"}},
		"a link faster than the IP radio":    {state: State{Links: []Link{{patrol, 800_000}}, Radios: []Radio{ipRadio(patrol)}}, readers: on(patrol), want: summary{known: true, rateBps: 800_000}},
		"with a radio behind a fast net":     {state: State{Links: lan, Map: behind{distant, staff, 64_000}}, readers: withRadio(distant), want: summary{known: true, rateBps: 64_000}},
		"flooding, to a reader with a radio": {cfg: Config{Floods: true}, state: State{Links: lan}, readers: withRadio(staff), want: summary{known: true, possible: true}},
		"a LAN member without a link":        {state: State{Links: lan, Members: []identity.NodeID{clerk}}, readers: on(clerk), want: fast},
		"a LAN member, and no LAN":           {state: State{Members: []identity.NodeID{clerk}}, readers: on(clerk), want: summary{}},
		"a LAN member heard only by radio":   {state: State{Links: lan, Members: []identity.NodeID{patrol}, Radios: gate.Radios, PacketRadio: true}, readers: on(patrol), want: overLoRa},
		"behind a bridge":                    {state: State{Links: lan, Map: behind{distant, staff, 4800}}, readers: on(distant), want: summary{known: true, rateBps: 4800}},
		"with a radio behind a bridge":       {state: State{Links: lan, Map: behind{distant, staff, 4800}}, readers: withRadio(distant), want: summary{true, 4800, "", true, true}},
		"beside a distant net":               {state: State{Links: lan, Map: behind{distant, staff, 4800}}, readers: on(staff), want: fast},
		"behind a bridge that has left":      {state: State{Links: lan, Map: behind{distant, clerk, 0}}, readers: on(distant), want: summary{}},
		"flooding, beside a spare radio":     {cfg: Config{Floods: true}, state: spare, readers: on(staff), want: fast},
		"flooding, beside a patrol":          {cfg: Config{Floods: true}, state: gate, readers: on(staff), want: summary{known: true, channel: "lora", possible: true}},
		"flooding, beside an IP radio":       {cfg: Config{Floods: true}, state: State{Links: lan, Radios: []Radio{ipRadio(staff)}}, readers: on(staff), want: summary{known: true, channel: "air"}},
	} {
		c.cfg.Self = self
		s := New(c.cfg, false)
		s.Update(c.state)
		if got := summarise(s.To(c.readers...)); got != c.want {
			t.Errorf("%s: path = %+v, want %+v", name, got, c.want)
		}
	}
}

func TestListsOfTheLANAreNotBelievedAfterALinkEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Self: self}, false)
		s.Update(State{Links: []Link{{Peer: staff}, {Peer: clerk}}})
		listed := State{Links: []Link{{Peer: staff}}, Members: []identity.NodeID{staff, clerk}, Map: behind{clerk, staff, 0}}
		s.Update(listed)
		if got := s.To(on(clerk)...); got.Known {
			t.Errorf("path = %+v just after the link has ended, want it unknown", got)
		}
		time.Sleep(lostFor)
		s.Update(listed)
		if got := s.To(on(clerk)...); !got.Known {
			t.Errorf("path = %+v to a member that is still listed after %v, want it known", got, lostFor)
		}
	})
}

func TestAnAuthorWithAPacketRadioExpectsLateReceiptsFromBehindASlowNet(t *testing.T) {
	s := New(Config{Self: self}, true)
	s.Update(State{Radios: []Radio{ipRadio(staff), lora()}, PacketRadio: true, Map: behind{distant, staff, 9600}})
	if got := s.To(on(distant)...); got.Packet || !got.PacketBack {
		t.Errorf("path = %+v, want PacketBack without Packet", got)
	}
}

func TestNearestOutlastsTheContact(t *testing.T) {
	s := New(Config{Self: self}, false)
	for _, step := range []struct {
		name  string
		state State
		slow  bool
	}{
		{"LAN and radio", State{Links: []Link{{Peer: staff}}, Radios: []Radio{ipRadio(patrol)}}, false},
		{"alone after the LAN", State{}, false},
		{"radio", State{Radios: []Radio{ipRadio(patrol)}}, true},
		{"alone after the radio", State{}, true},
		{"the core and an idle radio", State{Core: true, PacketRadio: true}, false},
	} {
		s.Update(step.state)
		if got := s.Nearest().Slow(); got != step.slow {
			t.Errorf("%s: nearest path is slow = %v, want %v", step.name, got, step.slow)
		}
	}
}

func TestChangesAreSignalledAndAnIdleLANIsNotPolled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var state atomic.Pointer[State]
		var observations atomic.Int64
		state.Store(&State{Links: []Link{{Peer: staff}}})
		s := New(Config{Self: self}, false)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _ = s.Run(ctx, func() State { observations.Add(1); return *state.Load() }) }()
		time.Sleep(time.Hour)
		if got := observations.Load(); got != 1 {
			t.Errorf("an idle node made %d observations in an hour, want 1", got)
		}
		atRate := func(bps uint64) *State {
			r := ipRadio(staff)
			r.RateBps = bps
			return &State{Radios: []Radio{r}}
		}
		s.Refresh()
		for _, step := range []struct {
			name   string
			state  *State
			signal bool
		}{
			{"the LAN fails", atRate(9600), true},
			{"the estimate moves", atRate(14_000), false},
			{"it has doubled", atRate(20_000), true},
			{"the LAN returns", &State{Links: []Link{{Peer: staff}}, Radios: []Radio{ipRadio(staff)}}, true},
		} {
			changed := s.Changed()
			state.Store(step.state)
			time.Sleep(radioPause + time.Second)
			if got := wake.Fired(changed); got != step.signal {
				t.Errorf("%s: signalled = %v, want %v", step.name, got, step.signal)
			}
		}
	})
}
