package week

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"

	"outrider/field-tests/exercise"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
	"outrider/node"
	"outrider/node/reach"
)

// A movingSquad is a squad whose announcements and links cross its channel too, and whose nodes
// can move: an exercise.MovingField.
type movingSquad struct {
	*Squad
	radio   exercise.Radio
	hears   func(a, b int) bool
	onRadio atomic.Bool // it has left the wire
}

// playMoving plays an exercise in virtual time on a movingSquad.
func playMoving(t *testing.T, p exercise.Plan) (result exercise.Result) {
	inVirtualTime(t, func(t *testing.T, dir string, pool realTimePool, log *slog.Logger) {
		s, err := newSquad(t.Context(), dir, p, pool, log)
		if err != nil {
			t.Fatal(err)
		}
		result, err = exercise.Run(t.Context(), p, newMovingSquad(t.Context(), s, p.Seed))
		if err != nil {
			t.Fatal(err)
		}
	})
	return result
}

func newMovingSquad(ctx context.Context, s *Squad, seed uint64) *movingSquad {
	m := &movingSquad{Squad: s}
	s.linkOverRadios(seed, func(int, int) *exercise.Channel {
		if m.onRadio.Load() {
			return s.channel
		}
		return nil
	})
	road := &road{squad: s, channel: s.channel, rand: rand.New(rand.NewPCG(seed, 79)), finders: map[identity.NodeID]*roadFinder{}}
	for i, b := range s.w.boards {
		equip := b.adjustOptions
		b.adjustOptions = func(o *node.Options, l *nodeRun) {
			equip(o, l)
			if m.onRadio.Load() {
				road.equip(ctx, i, o)
			}
		}
	}
	return m
}

// Tune implements exercise.Field.
func (m *movingSquad) Tune(r exercise.Radio, hears func(a, b int) bool) error {
	m.radio, m.hears = r, hears
	if r.Bps > 0 {
		m.onRadio.Store(true)
	}
	m.Part(0)
	return nil
}

// Part implements exercise.MovingField.
func (m *movingSquad) Part(from int) {
	hears := onSameSide(from, m.hears)
	m.channel.Tune(m.radio, hears)
	m.setInRange(hears)
}

func onSameSide(from int, hears func(a, b int) bool) func(a, b int) bool {
	return func(a, b int) bool { return (a < from) == (b < from) && hears(a, b) }
}

func (s *Squad) setInRange(hears func(a, b int) bool) {
	for i, a := range s.w.boards {
		for j, b := range s.w.boards[:i] {
			s.w.network.setInRange(a.id, b.id, hears(i, j))
		}
	}
}

// A movingCompany is a company whose links cross its channels too, and whose nodes can move: an
// exercise.MovingField. A node has one medium for announcements in virtual time, so here
// it finds the nodes in range without them.
type movingCompany struct{ *company }

func newMovingCompany(c *company, seed uint64) movingCompany {
	m := movingCompany{c}
	c.linkOverRadios(seed, m.between)
	for _, b := range c.w.boards {
		equip := b.adjustOptions
		b.adjustOptions = func(o *node.Options, l *nodeRun) {
			equip(o, l)
			o.Around.Finder = m.finder
		}
	}
	return m
}

// between returns the fastest channel that joins two nodes, or nil if a wire does.
func (m movingCompany) between(a, b int) (channel *exercise.Channel) {
	fastest := 0
	for i, n := range m.nets {
		switch {
		case !m.deployed.Load() || !n.Hears(a, b):
		case n.Bps == 0:
			return nil
		case n.Bps > fastest:
			channel, fastest = m.channels[i], n.Bps
		}
	}
	return channel
}

// Deploy implements exercise.CompanyField.
func (m movingCompany) Deploy() error {
	m.deployed.Store(true)
	m.Part(0)
	return nil
}

// Part implements exercise.MovingField. A cable between the two sides is pulled.
func (m movingCompany) Part(from int) {
	for i, n := range m.nets {
		m.channels[i].Tune(n.Radio, onSameSide(from, n.Hears))
	}
	hears := onSameSide(from, func(a, b int) bool {
		return slices.ContainsFunc(m.nets, func(n exercise.Net) bool { return n.Hears(a, b) })
	})
	m.setInRange(hears)
	for i, a := range m.w.boards {
		for j, b := range m.w.boards[:i] {
			if !hears(i, j) && m.between(i, j) == nil {
				m.w.network.net.Cut(a.id, b.id)
			}
		}
	}
}

// A netFinder is a memFinder that gives the addresses on the channels. Like gossip, it stays off those
// that the node has measured as thin.
type netFinder struct {
	memFinder
	company movingCompany
	config  gossip.Config
}

func (m movingCompany) finder(c gossip.Config) (reach.Finder, error) {
	return &netFinder{memFinder{network: m.w.network, self: c.Self, ready: make(chan struct{})}, m, c}, nil
}

// Members implements reach.Finder.
func (f *netFinder) Members() (out []gossip.Neighbour) {
	self := f.company.number(f.self)
	for _, nb := range f.memFinder.Members() {
		peer := f.company.number(nb.ID)
		if channel := f.company.between(self, peer); channel != nil {
			addr := channel.Prefix(peer).Addr()
			if !f.gossipsOn(channel, self) || !f.config.Permit(addr, false) {
				continue
			}
			nb.Addrs = []string{netip.AddrPortFrom(addr, uint16(f.config.MeshPort)).String()}
		}
		out = append(out, nb)
	}
	return out
}

// gossipsOn reports whether a node can have learnt who is on a channel. It must have heard something
// there. Announcements pass no router, so on a routed channel it must also be free to ask its seed.
func (f *netFinder) gossipsOn(channel *exercise.Channel, self int) bool {
	n := f.company.nets[slices.Index(f.company.channels, channel)]
	if place := slices.Index(n.Nodes, self); n.Addressing != exercise.Flat && place > 0 {
		seed := channel.Prefix(n.Nodes[seedPlace(place, n.Range)]).Addr()
		return channel.HasHeard(self) && f.config.Permit(seed, false)
	}
	return channel.HasHeard(self)
}

// Around implements reach.Finder.
func (f *netFinder) Around() int { return len(f.Members()) }

// Sees implements reach.Finder.
func (f *netFinder) Sees(id identity.NodeID) bool {
	return slices.ContainsFunc(f.Members(), func(nb gossip.Neighbour) bool { return nb.ID == id })
}
