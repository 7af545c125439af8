package reach

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/mesh/cla"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
)

// A Seeker finds the first neighbour of a node that has joined a network but not yet met any of
// its nodes, in order to fetch the network's root record. Certificates are verified against
// that record. Without it the node cannot verify peers, so the node serves no links.
type Seeker struct {
	d       Deps
	gossip  Finder
	profile gossip.Profile
}

// Seek returns a Seeker. The layers in d should use Stranger as their admission check.
func Seek(d Deps) (*Seeker, error) {
	p := seekingProfile(gossip.ProfileOf(d.Settings.LinkClass()))
	g, err := d.finder(newBook(nil), p)
	if err != nil {
		return nil, err
	}
	d.Near.probeAt(d.seeds())
	return &Seeker{d, g, p}, nil
}

// seekingProfile speeds up gossip for a node without neighbours. A user is waiting for the
// join, and the node has little other traffic.
func seekingProfile(p gossip.Profile) gossip.Profile {
	p.RejoinInterval /= 6
	p.RejoinMax = 2 * p.RejoinInterval
	p.New = true
	return p
}

// Run looks for neighbours until ctx ends or a component fails.
func (s *Seeker) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.d.Layers.Run(ctx, func(context.Context, cla.Link) {}) })
	g.Go(func() error { return s.gossip.Run(ctx) })
	g.Go(func() error { return s.d.asker(s.profile, func() bool { return true }).Run(ctx) })
	g.Go(func() error { return s.d.Near.Listen(ctx, s.gossip.Changes()) })
	return g.Wait()
}

// Ready returns channels that are closed when all sockets are open.
func (s *Seeker) Ready() []<-chan struct{} { return append(s.d.Layers.Ready(), s.gossip.Ready()) }

// rootRetryInterval is the pause before the same neighbour is asked for the root record again.
const rootRetryInterval = 2 * time.Second

// Root returns the network's root record as soon as a neighbour, a radio or a USB drive
// (byStick) supplies it. Many nodes may join at once, so it spreads the load: it skips
// neighbours that are new themselves, pauses before asking one again, and asks in random order.
func (s *Seeker) Root(ctx context.Context, byStick <-chan *identity.RootRecord) (*identity.RootRecord, error) {
	tick := time.NewTicker(rootRetryInterval)
	defer tick.Stop()
	radios, modes := s.d.Near.radios, modeWatch{}
	asked := map[identity.NodeID]time.Time{}
	for {
		if modes.opened(radios) {
			s.gossip.Recheck()
		}
		around := s.d.Near.diallable(s.d.Near.Members())
		rand.Shuffle(len(around), func(i, j int) { around[i], around[j] = around[j], around[i] })
		for _, nb := range around {
			if nb.New || time.Since(asked[nb.ID]) < rootRetryInterval {
				continue
			}
			raw, err := s.d.Layers.fetchRoot(ctx, nb.ID, nb.Addrs)
			asked[nb.ID] = time.Now()
			if err != nil {
				continue // unreachable, or it has no root record either
			}
			if root, err := identity.ParseRoot(raw); err == nil && root.ID() == s.d.Network {
				return root, nil
			}
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case root := <-byStick:
			return root, nil
		case raw := <-radios.Roots():
			if root, err := identity.ParseRoot(raw); err == nil && root.ID() == s.d.Network {
				return root, nil
			}
		case <-radios.Changed():
		case <-s.d.Near.News():
		case <-tick.C:
		}
	}
}

// Stranger is the p2p.Admission of a node without a root record, and admits no peer. Chain is
// the node's own certificate chain.
type Stranger struct{ Chain []byte }

// Hello implements p2p.Admission.
func (s Stranger) Hello() []byte { return s.Chain }

// RootRecord implements p2p.Admission.
func (s Stranger) RootRecord() []byte { return nil }

// Admit implements p2p.Admission.
func (s Stranger) Admit(identity.NodeID, []byte) (time.Time, error) {
	return time.Time{}, errors.New("node: this node has no root record yet")
}
