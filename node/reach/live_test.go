package reach

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/media/cascade"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/node/internal/transport/radio"
)

// An anchorChannel is a broadcast channel on which one neighbour is the anchor of every topic.
// It implements liveRadios and liveLayers.
type anchorChannel struct {
	anchor  identity.NodeID
	rate    uint64
	refuses bool
	began   time.Time
	topics  []uint32

	mu    sync.Mutex
	dials []time.Duration
}

func (c *anchorChannel) Routes(uint32) []radio.Route {
	return []radio.Route{{Anchor: radio.Short(c.anchor), Next: radio.Short(c.anchor)}}
}

func (c *anchorChannel) SetTopics(own []uint32) { c.topics = own }

func (*anchorChannel) Addr(radio.ShortID) netip.AddrPort {
	return netip.MustParseAddrPort("192.0.2.1:7411")
}

func (c *anchorChannel) Path(netip.Addr) radio.Path {
	return radio.Path{Mode: radio.Broadcast, RateBps: c.rate}
}

func (c *anchorChannel) Connected(identity.NodeID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.dials) > 0 && !c.refuses
}

func (c *anchorChannel) Dial(context.Context, identity.NodeID, []string) (cla.Class, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dials = append(c.dials, time.Since(c.began))
	if c.refuses {
		return cla.Radio, errors.New("refused")
	}
	return cla.Radio, nil
}

func TestLiveLinksDial(t *testing.T) {
	const self, anchor = 5, 9
	for name, c := range map[string]struct {
		demand     cascade.Demand
		joins      map[int]byte // subscribers that become reachable, by second
		slow       bool
		refuses    bool
		want       []int // the seconds at which the anchor is dialled
		advertised bool
	}{
		"a call at once":              {demand: cascade.Demand{Local: true}, want: []int{0}, advertised: true},
		"a call with backoff":         {demand: cascade.Demand{Local: true}, refuses: true, want: []int{0, 1, 3, 7, 15, 31}, advertised: true},
		"no call on a slow channel":   {demand: cascade.Demand{Local: true}, slow: true, advertised: true},
		"talk by the first in turn":   {demand: cascade.Demand{Local: true, Shared: true}, joins: map[int]byte{1: 7}, want: []int{3}},
		"talk by the third in turn":   {demand: cascade.Demand{Local: true, Shared: true}, joins: map[int]byte{1: 2, 2: 3}, want: []int{23}},
		"talk linked by another node": {demand: cascade.Demand{Local: true, Shared: true}, joins: map[int]byte{2: 2, 8: anchor}},
		"talk by a relay, last":       {demand: cascade.Demand{Shared: true}, joins: map[int]byte{0: 7}, want: []int{13}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				channel := &anchorChannel{anchor: node(anchor), rate: 64_000, refuses: c.refuses, began: time.Now()}
				if c.slow {
					channel.rate = 9600
				}
				l := &liveLinks{
					self: radio.Short(node(self)), radios: channel, layers: channel, tries: map[identity.NodeID]*attempt{},
					demands: func(func(cla.Info) bool) []cascade.Demand { return []cascade.Demand{c.demand} },
				}
				for second := range 60 {
					if id, ok := c.joins[second]; ok {
						c.demand.Nodes = append(c.demand.Nodes, uint64(radio.Short(node(id))))
					}
					l.connect(t.Context(), map[identity.NodeID]string{node(anchor): "", node(2): ""})
					l.dials.Wait()
					time.Sleep(time.Second)
				}
				var got []int
				for _, at := range channel.dials {
					got = append(got, int(at/time.Second))
				}
				if !slices.Equal(got, c.want) {
					t.Errorf("dials at %v s, want %v s", got, c.want)
				}
				if got := len(channel.topics) > 0; got != c.advertised {
					t.Errorf("topic advertised = %t, want %t", got, c.advertised)
				}
			})
		})
	}
}
