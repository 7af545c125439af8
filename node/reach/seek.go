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

// A Seeker looks for the first neighbour of a node that has joined a network and
// met nobody of it. Nobody can be judged yet, so no link is served.
type Seeker struct {
	d       Deps
	gossip  Finder
	profile gossip.Profile
}

// Seek makes a Seeker. The layers admit nobody: see Stranger.
func Seek(d Deps) (*Seeker, error) {
	p := seeking(gossip.ProfileOf(d.Settings.LinkClass()))
	g, err := d.finder(newBook(nil), p)
	if err != nil {
		return nil, err
	}
	d.Near.probeAt(d.seeds())
	return &Seeker{d, g, p}, nil
}

// seeking is how neighbours are sought while there is none: a node that joins
// has a person in front of it, and little to say that could crowd the air.
func seeking(p gossip.Profile) gossip.Profile {
	p.RejoinInterval /= 6
	p.RejoinMax = 2 * p.RejoinInterval
	p.New = true
	return p
}

// Run looks until ctx ends or a part fails.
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

// askAgain is the pause before a neighbour is asked for the record again.
const askAgain = 2 * time.Second

// Root asks neighbours that were found, until one has the root record of the
// network, or a stick brings it. A whole unit may do so at once: nobody asks those
// who are as new, nor the same one again and again, and each begins with another.
func (s *Seeker) Root(ctx context.Context, byStick <-chan *identity.RootRecord) (*identity.RootRecord, error) {
	tick := time.NewTicker(askAgain)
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
			if nb.New || time.Since(asked[nb.ID]) < askAgain {
				continue
			}
			raw, err := s.d.Layers.fetchRoot(ctx, nb.ID, nb.Addrs)
			asked[nb.ID] = time.Now()
			if err != nil {
				continue // not in reach, or it has none either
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

// Stranger is the admission of a node that cannot judge anybody yet. Chain is its
// own certificates.
type Stranger struct{ Chain []byte }

// Hello implements p2p.Admission.
func (s Stranger) Hello() []byte { return s.Chain }

// RootRecord implements p2p.Admission.
func (s Stranger) RootRecord() []byte { return nil }

// Admit implements p2p.Admission.
func (s Stranger) Admit(identity.NodeID, []byte) (time.Time, error) {
	return time.Time{}, errors.New("node: this node has no root record yet")
}
