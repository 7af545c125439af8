package rtc

import (
	"slices"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/media/cascade"
	"outrider/media/cascade/cascadetest"
	"outrider/media/rtc/rtctest"
	"outrider/mesh/identity"
)

// chain makes nodes in a row, and spans the call over all of them.
func chain(t *testing.T, n int, shape cascadetest.Shape) (*cascadetest.Network, []*place) {
	net := cascadetest.New(t)
	var places []*place
	var ids []identity.NodeID
	for i := range n {
		bus := net.Node(string(rune('a' + i)))
		if i > 0 {
			net.Link(places[i-1].cfg.Bus, bus, shape)
		}
		places, ids = append(places, newPlace(t, func(c *Config) { untapped(c); c.Bus = bus })), append(ids, bus.Self())
	}
	for _, p := range places {
		p.Span(theCall, ids)
	}
	for _, p := range places {
		wait.Until(t, "the other nodes", func() bool { return len(p.Reach(theCall)) == n-1 })
	}
	return net, places
}

var cable = cascadetest.Shape{Rate: 100_000_000}

func TestC01CallOfTwoAcrossNodes(t *testing.T) {
	t.Parallel()
	_, nodes := chain(t, 2, cascadetest.Shape{Rate: 256_000, Delay: 150 * time.Millisecond, Loss: 0.05})
	a, b := client(t, 0, 1, rtctest.Options{}), client(t, 1, 0, rtctest.Options{})
	nodes[0].connect(alice, a, false)
	nodes[1].connect(bob, b, true)
	talk(t, "20 frames each way", func() bool { return a.Counts().Opened > 20 && b.Counts().Opened > 20 }, a, b)
	if a.Counts().Failed+b.Counts().Failed > 0 {
		t.Errorf("%+v, %+v", a.Counts(), b.Counts())
	}
}

func TestC01ConferenceOnThreeNodes(t *testing.T) {
	t.Parallel()
	net, nodes := chain(t, 3, cable)
	a, b, c := nodes[0].enter(1, options{Layers: 2}), nodes[0].enter(2, options{}), nodes[1].enter(3, options{})
	d, eye := nodes[2].enter(4, options{}), nodes[2].enter(5, options{VideoSlots: 1})
	for g, level := range map[*guest]uint32{a: 20, b: 48, c: 25, d: 30} {
		g.level.Store(level)
	}
	for _, p := range nodes {
		p.speaking(a, c, d)
	}
	eye.gets(t, a, rtctest.Voice)
	eye.gets(t, a, rtctest.High)
	eye.lacks(t, b, rtctest.Voice, a)
	eye.decodable(t)

	nodes[2].Restrict(theCall, a.user, Rights{Mute: true}) // though a's own node lets it pass
	eye.lacks(t, a, rtctest.Voice, c)
	nodes[2].Restrict(theCall, a.user, Rights{})

	net.Cut(nodes[0].cfg.Bus, nodes[1].cfg.Bus)
	nodes[0].speaking(a, b)
	nodes[2].speaking(c, d)
	wait.Until(t, "an empty slot", func() bool { return nodes[2].View(theCall, eye.user).Video[0] == Shown{} })
	net.Link(nodes[0].cfg.Bus, nodes[1].cfg.Bus, cable)
	eye.gets(t, a, rtctest.Voice)
	eye.gets(t, a, rtctest.High)
}

func TestC01ThinWayBetweenNodesGetsTheLowLayerRepaired(t *testing.T) {
	t.Parallel()
	_, nodes := chain(t, 2, cascadetest.Shape{Rate: 256_000, Delay: 20 * time.Millisecond, Loss: 0.05})
	a, eye := nodes[0].enter(1, options{Layers: 2}), nodes[1].enter(2, options{VideoSlots: 1})
	a.level.Store(rtctest.Loud)
	wait.Until(t, "75 packets of the low layer in a row", func() bool { return longestRun(eye.arrivals(), rtctest.Low) >= 75 })
	if v := nodes[1].View(theCall, eye.user); v.Video[0].High {
		t.Errorf("%+v", v)
	}
}

func TestC01NodeThatIsNotOfTheCallIsNotHeard(t *testing.T) {
	t.Parallel()
	net, nodes := chain(t, 2, cable)
	bus := net.Node("c")
	net.Link(nodes[0].cfg.Bus, bus, cable)
	other := newPlace(t, func(c *Config) { untapped(c); c.Bus = bus })
	other.Span(theCall, []identity.NodeID{nodes[0].cfg.Bus.Self()})
	wait.Until(t, "the way", func() bool { return len(other.Reach(theCall)) == 1 })
	stranger, clock, ear := other.enter(1, options{}), nodes[1].enter(2, options{}), nodes[0].enter(3, options{})
	stranger.level.Store(rtctest.Loud)
	clock.level.Store(rtctest.Loud)
	other.speaking(stranger)
	ear.lacks(t, stranger, rtctest.Voice, clock)
	if n := ear.count(stranger, rtctest.Voice); n > 0 {
		t.Errorf("%d packets of the stranger came", n)
	}
	if ways := nodes[0].Reach(theCall); len(ways) != 1 || ways[0].Rate < cascade.VoiceRate {
		t.Errorf("%+v", ways)
	}
}

// Each of two nodes has room for its high layer, but the link that they share has not for both.
func TestC01SharedLinkGetsLowerLayers(t *testing.T) {
	t.Parallel()
	net, nodes := chain(t, 3, cable)
	net.Link(nodes[1].cfg.Bus, nodes[2].cfg.Bus, cascadetest.Shape{Rate: 850_000})
	a, b, eye := nodes[0].enter(1, options{Layers: 2}), nodes[1].enter(2, options{Layers: 2}), nodes[2].enter(3, options{VideoSlots: 2})
	wait.Until(t, "two seconds of both pictures without a gap", func() bool {
		whole, last := map[byte]int{}, map[int]uint16{}
		for _, got := range eye.arrivals() {
			if whole[got.from] += boolInt(got.first); got.Seq != last[got.Slot]+1 {
				clear(whole)
			}
			last[got.Slot] = got.Seq
		}
		return whole[a.id] > 50 && whole[b.id] > 50 && slices.ContainsFunc(nodes[2].View(theCall, eye.user).Video, func(s Shown) bool { return !s.High })
	})
}
