package reach

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"outrider/media/cascade"
	"outrider/mesh/cla"
	"outrider/mesh/cla/p2p"
	"outrider/mesh/crowd"
	"outrider/mesh/identity"
	"outrider/node/internal/transport/radio"
)

// liveRate is the least rate of a channel on which links for calls are made, in bit/s.
// No voice fits below it.
const liveRate = 12_000

// dialTurn is the time that one node gets to link a channel to a node of an earlier release.
const dialTurn = 10 * time.Second

// dialHoldOff precedes the first turn. Nodes that join a topic together learn of each other in
// this time. Otherwise each would take the first turn, and speech would go once to each.
const dialHoldOff = 3 * time.Second

func liveOnly(i cla.Info) bool { return i.Features&p2p.FeatureLiveOnly != 0 }

// liveRadios is the part of radio.Radios that liveLinks uses.
type liveRadios interface {
	Routes(topic uint32) []radio.Route
	SetTopics(own []uint32)
	Addr(node radio.ShortID) netip.AddrPort
	Path(ip netip.Addr) radio.Path
}

// liveLayers is the part of Layers that liveLinks uses.
type liveLayers interface {
	Connected(peer identity.NodeID) bool
	Dial(ctx context.Context, peer identity.NodeID, addrs []string) (cla.Class, error)
}

// liveLinks makes the links that calls and cameras need between the neighbours of a broadcast
// channel, and push-to-talk with earlier releases. They carry no mail and close when idle.
type liveLinks struct {
	self    radio.ShortID
	radios  liveRadios
	layers  liveLayers
	demands func(onDemand func(cla.Info) bool) []cascade.Demand
	changed chan struct{} // 1 deep
	dials   sync.WaitGroup
	// unreached says since when the bus has had no route to a shared topic's anchor, by topic.
	// Only connect uses it.
	unreached map[uint32]time.Time

	mu    sync.Mutex
	open  map[identity.NodeID]cla.Link
	tries map[identity.NodeID]*attempt
}

func newLiveLinks(d Deps, m Member) *liveLinks {
	return &liveLinks{
		self: radio.Short(d.Key.Public().NodeID()), radios: d.Near.radios, layers: d.Layers, demands: m.Demands, changed: make(chan struct{}, 1),
		open: map[identity.NodeID]cla.Link{}, tries: map[identity.NodeID]*attempt{},
	}
}

func (l *liveLinks) wake() {
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

// opened notes a link until the function that it returns is called.
func (l *liveLinks) opened(link cla.Link) (ended func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open[link.Peer()] = link
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.open, link.Peer())
		l.wake()
	}
}

func (l *liveLinks) has(peer identity.NodeID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.open[peer] != nil
}

// needed advertises this node's topics and returns the next hops to their anchors.
//
// A shared topic needs no links and is not advertised, so its anchor is a node of an earlier
// release. One link to that node serves the whole channel: the nodes take turns to dial until
// the bus has a route to it.
func (l *liveLinks) needed(now time.Time) (next []radio.ShortID) {
	var own []uint32
	unreached := map[uint32]time.Time{}
	for _, d := range l.demands(liveOnly) {
		if d.Local && !d.Shared {
			own = append(own, d.Tag())
		}
		for _, route := range l.radios.Routes(d.Tag()) {
			reached := slices.Contains(d.Nodes, uint64(route.Anchor))
			if d.Shared && !reached {
				unreached[d.Tag()] = cmp.Or(l.unreached[d.Tag()], now)
			}
			switch {
			case d.Shared && (reached || now.Sub(unreached[d.Tag()]) < l.turn(d)):
			case d.Local || !reached:
				next = append(next, route.Next)
			}
		}
	}
	l.unreached = unreached
	l.radios.SetTopics(own)
	return next
}

// turn is how long this node leaves it to others to dial a shared topic's anchor. Subscribers go
// first, by their IDs.
func (l *liveLinks) turn(d cascade.Demand) time.Duration {
	wait := dialHoldOff
	for _, node := range d.Nodes {
		if !d.Local || node < uint64(l.self) {
			wait += dialTurn
		}
	}
	return wait
}

// connect dials the neighbours that are needed.
func (l *liveLinks) connect(ctx context.Context, neighbours map[identity.NodeID]string) {
	var next []radio.ShortID
	if len(neighbours) > 0 {
		next = l.needed(time.Now())
	} else {
		l.radios.SetTopics(nil)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, link := range l.open {
		if l.radios.Path(crowd.Of(link.Info().Addr)).Mode != radio.Broadcast {
			_ = link.Close() // it is in the way of a link for mail
		}
	}
	maps.DeleteFunc(l.tries, func(peer identity.NodeID, a *attempt) bool {
		return !a.busy && !slices.Contains(next, radio.Short(peer))
	})
	for peer := range neighbours {
		if slices.Contains(next, radio.Short(peer)) && !l.layers.Connected(peer) {
			l.dial(ctx, peer)
		}
	}
}

// dial starts a dial unless one is under way or has just ended. l.mu is held.
func (l *liveLinks) dial(ctx context.Context, peer identity.NodeID) {
	if l.tries[peer] == nil {
		l.tries[peer] = &attempt{pause: retryFirst}
	}
	a, at := l.tries[peer], l.radios.Addr(radio.Short(peer))
	if rate := l.radios.Path(at.Addr()).RateBps; a.busy || time.Now().Before(a.next) || !at.IsValid() || rate > 0 && rate < liveRate {
		return
	}
	a.busy = true
	l.dials.Go(func() {
		defer l.wake()
		_, _ = l.layers.Dial(ctx, peer, []string{at.String()})
		l.mu.Lock()
		defer l.mu.Unlock()
		a.busy = false
		a.next = time.Now().Add(a.pause)
		a.pause = min(2*a.pause, retryMost)
	})
}
