package reach

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/cla"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/cla/p2p"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
	"outrider/mesh/overlay"
)

// A street is nodes on one wire, each with a dialer of its own. Time is the bubble's.
type street struct {
	mu     sync.Mutex
	houses map[identity.NodeID]*house
	jobs   sync.WaitGroup
	dials  int
	listed time.Duration // for so long gossip tells of those who have vanished
	ghosts map[identity.NodeID]time.Time
}

type house struct {
	street *street
	id     identity.NodeID
	old    bool // links to everybody, as nodes did before
	dialer *dialer
	links  map[identity.NodeID]cla.Link
	deaf   map[identity.NodeID]bool // cannot be reached from here, nor the other way round
	end    context.CancelFunc
}

func newStreet(nodes int) *street {
	s := &street{houses: map[identity.NodeID]*house{}, ghosts: map[identity.NodeID]time.Time{}}
	for i := range nodes {
		h := &house{street: s, id: madeUpNode(i), links: map[identity.NodeID]cla.Link{}, deaf: map[identity.NodeID]bool{}}
		h.dialer = &dialer{
			self: h.id, class: cla.LAN, dial: h.dial, connected: h.connected, probe: func(identity.NodeID) {},
			allowed: func(identity.NodeID) bool { return true }, vouched: func(identity.NodeID) bool { return true },
			members: h.members, strays: func() []gossip.Neighbour { return nil },
			wires: func() []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")} },
			idle:  idleContact, changes: make(chan gossip.Change),
		}
		h.dialer.begin()
		s.houses[h.id] = h
	}
	return s
}

func (s *street) run(ctx context.Context) {
	for _, h := range s.houses {
		var own context.Context
		own, h.end = context.WithCancel(ctx)
		s.jobs.Go(func() {
			if h.old {
				h.linkAll(own)
			} else {
				_ = h.dialer.run(own)
			}
		})
	}
}

// linkAll is what nodes did before: each neighbour has a link, and gets a new one a
// second after it ended.
func (h *house) linkAll(ctx context.Context) {
	for ctx.Err() == nil {
		for _, nb := range h.members() {
			_, _ = h.dial(ctx, nb.ID, nb.Addrs)
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
		}
	}
}

func (h *house) members() (out []gossip.Neighbour) {
	h.street.mu.Lock()
	defer h.street.mu.Unlock()
	for id := range h.street.houses {
		nb := gossip.Neighbour{ID: id, Addrs: []string{"192.0.2.7:7411"}}
		if !h.deaf[id] {
			nb.LastHeard = time.Now()
		}
		if id != h.id {
			out = append(out, nb)
		}
	}
	for id, died := range h.street.ghosts {
		if time.Since(died) < h.street.listed {
			out = append(out, gossip.Neighbour{ID: id, Addrs: []string{"192.0.2.7:7411"}, LastHeard: died})
		}
	}
	return out
}

func (h *house) connected(id identity.NodeID) bool {
	h.street.mu.Lock()
	defer h.street.mu.Unlock()
	return h.links[id] != nil
}

func (h *house) dial(_ context.Context, peer identity.NodeID, _ []string) (cla.Class, error) {
	s := h.street
	s.mu.Lock()
	defer s.mu.Unlock()
	o := s.houses[peer]
	switch {
	case h.links[peer] != nil:
		return cla.LAN, nil
	case o == nil || s.houses[h.id] == nil || h.deaf[peer]:
		return cla.LAN, errNobody
	}
	s.dials++
	options := memcla.Options{Features: p2p.FeatureFewLinks}
	if h.old || o.old {
		options.Features = 0
	}
	a, b := memcla.Pipe(h.id, peer, uint64(s.dials), options)
	h.links[peer], o.links[h.id] = a, b
	for at, l := range map[*house]cla.Link{h: a, o: b} {
		s.jobs.Go(func() { at.serve(l) })
	}
	return cla.LAN, nil
}

func (h *house) serve(l cla.Link) {
	ended := h.dialer.opened(l)
	for {
		if _, err := l.Recv(context.Background()); err != nil {
			break
		}
	}
	_ = l.Close()
	h.street.mu.Lock()
	delete(h.links, l.Peer())
	h.street.mu.Unlock()
	ended()
}

// vanish ends a node: its links break, and others no longer hear of it.
func (s *street) vanish(id identity.NodeID) {
	s.mu.Lock()
	h := s.houses[id]
	delete(s.houses, id)
	s.ghosts[id] = time.Now()
	links := slices.Collect(maps.Values(h.links))
	s.mu.Unlock()
	h.end()
	for _, l := range links {
		_ = l.Close()
	}
}

// pieces counts the parts of the street that have no way to each other, and most is
// the largest number of links of a node.
func (s *street) pieces() (n, most int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	seen := map[identity.NodeID]bool{}
	for id, h := range s.houses {
		most = max(most, len(h.links))
		if seen[id] {
			continue
		}
		n++
		seen[id] = true
		for todo := []identity.NodeID{id}; len(todo) > 0; todo = todo[1:] {
			for next := range s.houses[todo[0]].links {
				if !seen[next] {
					seen[next] = true
					todo = append(todo, next)
				}
			}
		}
	}
	return n, most
}

func (s *street) during(t *testing.T, do func()) {
	ctx, cancel := context.WithCancel(t.Context())
	s.run(ctx)
	do()
	cancel()
	s.mu.Lock()
	ids := slices.Collect(maps.Keys(s.houses))
	s.mu.Unlock()
	for _, id := range ids {
		s.vanish(id)
	}
	s.jobs.Wait()
}

// Fifty nodes hold together by few links each, also a few seconds after a third of
// them has vanished, and what is not needed is let go.
func TestFewLinksHoldTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(50)
		s.during(t, func() {
			time.Sleep(2 * time.Second)
			if n, _ := s.pieces(); n != 1 {
				t.Errorf("after two seconds there are %d pieces", n)
			}
			for i := range 17 {
				s.vanish(madeUpNode(3 * i))
			}
			time.Sleep(2 * time.Second)
			if n, _ := s.pieces(); n != 1 {
				t.Errorf("a third has vanished: %d pieces", n)
			}
			time.Sleep(2 * time.Minute)
			n, most := s.pieces()
			if n != 1 || most > 3*overlay.Rings {
				t.Errorf("%d pieces, up to %d links", n, most)
			}
			before := s.dials
			time.Sleep(time.Minute)
			if s.dials != before {
				t.Errorf("%d links were made while nothing changed", s.dials-before)
			}
		})
	})
}

// A third has lost its power, and gossip takes its time to notice. The others find new
// neighbours at once, and do not take the wire for one on which not all hear each other.
func TestTheDeadMakeNoCrowd(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(50)
		s.listed = 2 * time.Minute
		s.during(t, func() {
			time.Sleep(time.Minute)
			for i := range 17 {
				s.vanish(madeUpNode(3 * i))
			}
			for range 60 {
				time.Sleep(5 * time.Second)
				if n, most := s.pieces(); n != 1 || most > 4*overlay.Rings {
					t.Fatalf("%d pieces, up to %d links", n, most)
				}
			}
		})
	})
}

// A link that was wanted is there at once, and gone when nobody has wanted it for
// some minutes.
func TestWantedLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(25)
		s.during(t, func() {
			time.Sleep(time.Minute)
			h := s.houses[madeUpNode(0)]
			var peer identity.NodeID
			for id := range s.houses {
				if id != h.id && !h.connected(id) {
					peer = id
				}
			}
			if !h.dialer.want(peer) {
				t.Fatal("a neighbour in reach cannot be had")
			}
			synctest.Wait()
			if !h.connected(peer) {
				t.Fatal("it is not linked at once")
			}
			time.Sleep(wantTime - time.Second)
			if !h.dialer.want(peer) || !h.connected(peer) {
				t.Fatal("the link is gone while it is wanted")
			}
			time.Sleep(wantTime + time.Second)
			if !h.connected(peer) {
				t.Error("the link went as soon as it was not wanted")
			}
			time.Sleep(2 * spareTime)
			if h.connected(peer) {
				t.Error("the link is kept though nobody wants it")
			}
			if h.dialer.want(madeUpNode(9999)) {
				t.Error("a node that is not in reach can be had")
			}
		})
	})
}

// Who did not answer once is not given up for ever.
func TestWantedAgain(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(25)
		s.during(t, func() {
			time.Sleep(time.Minute)
			h := s.houses[madeUpNode(0)]
			var peer identity.NodeID
			for id := range s.houses {
				if id != h.id && !h.connected(id) {
					peer = id
				}
			}
			hear := func(yes bool) {
				s.mu.Lock()
				defer s.mu.Unlock()
				h.deaf[peer] = !yes
			}
			hear(false)
			h.dialer.want(peer)
			time.Sleep(wantTime + 2*retryMost)
			hear(true)
			if h.dialer.want(peer) {
				t.Error("a neighbour that did not answer is counted on")
			}
			time.Sleep(time.Second)
			if !h.connected(peer) || !h.dialer.want(peer) {
				t.Error("it was not tried again")
			}
		})
	})
}

// Links that were wanted at one moment are no longer wanted at one moment, too.
func TestWantedLinksEndTogether(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(maxWanted + 10)
		s.during(t, func() {
			time.Sleep(time.Minute + retryFirst/10) // between two looks of the dialer
			h := s.houses[madeUpNode(0)]
			for i := range maxWanted {
				if !h.dialer.want(madeUpNode(1 + i)) {
					t.Fatalf("neighbour %d cannot be had", i)
				}
			}
			time.Sleep(wantTime)
			if !h.dialer.want(madeUpNode(maxWanted + 1)) {
				t.Error("one more cannot be had when nobody else is wanted any more")
			}
		})
	})
}

// Nodes that want a link with everybody get it, and do not make others ask again and
// again.
func TestOldNodesAmongNewOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(30)
		for i := range 3 {
			s.houses[madeUpNode(i)].old = true
		}
		s.during(t, func() {
			time.Sleep(2 * time.Minute)
			before := s.dials
			time.Sleep(time.Minute)
			if s.dials != before {
				t.Errorf("%d links were made while nothing changed", s.dials-before)
			}
			for id, h := range s.houses {
				switch n := len(h.links); {
				case h.old && n != 29:
					t.Errorf("%v of before has %d links", id.Short(), n)
				case !h.old && n > 3*overlay.Rings+3:
					t.Errorf("%v has %d links", id.Short(), n)
				}
			}
		})
	})
}

// On a radio not everybody hears everybody. Two groups that only one pair joins become
// one network, though each of the two has many neighbours and knows nothing of it.
func TestTheOnlyPairThatHearsEachOther(t *testing.T) {
	tier.Slow(t)
	for k := range 4 {
		synctest.Test(t, func(t *testing.T) {
			s := newStreet(24)
			for i := range 12 {
				for j := 12; j < 24; j++ {
					a, b := s.houses[madeUpNode(i)], s.houses[madeUpNode(j)]
					a.deaf[b.id], b.deaf[a.id] = i != k || j != 20-k, i != k || j != 20-k
				}
			}
			s.during(t, func() {
				n := 0
				for range 8 * 60 / 10 {
					time.Sleep(10 * time.Second)
					if n, _ = s.pieces(); n == 1 {
						return
					}
				}
				t.Errorf("pair %d: after eight minutes there are %d pieces", k, n)
			})
		})
	}
}

// A thousand names on the wire that belong to nobody cost a bounded number of dials,
// and the honest neighbours are linked at once.
func TestDialerAmongAThousandNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newWorld(time.Second)
		for i := range 1030 {
			r.around = append(r.around, madeUpNode(i))
			r.fakes = map[identity.NodeID]bool{}
		}
		for i := 30; i < 1030; i++ {
			r.fakes[madeUpNode(i)] = true
		}
		r.answer = func(ctx context.Context, peer identity.NodeID) error {
			if r.is(r.fakes, peer) {
				select { // it takes the call and says nothing
				case <-time.After(10 * time.Second):
				case <-ctx.Done():
				}
				return fmt.Errorf("%v: %w", peer.Short(), errNobody)
			}
			r.set(r.up, peer, true)
			return nil
		}
		r.during(t, func() {
			time.Sleep(2 * time.Second)
			r.mu.Lock()
			if len(r.up) < overlay.Rings {
				t.Errorf("%d honest neighbours are linked", len(r.up))
			}
			r.mu.Unlock()
			time.Sleep(10 * time.Minute)
			sum := 0
			for id := range r.fakes {
				sum += len(r.dialled(id))
			}
			if sum > 10*2*overlay.Rings {
				t.Errorf("%d dials in ten minutes to names that are nobody", sum)
			}
		})
	})
}
