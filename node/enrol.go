package node

import (
	"context"

	"golang.org/x/sync/errgroup"

	"outrider/mesh/identity"
	"outrider/node/api"
	"outrider/node/home"
	"outrider/node/internal/invitation"
	"outrider/node/reach"
)

// enrol looks for neighbours until one hands over the root record whose hash
// the join link carried. Nobody can be judged before, so nobody is admitted
// and nothing but the record is taken.
func (n *Node) enrol(ctx context.Context, m *home.Membership, d *doors, ready func(Ready)) error {
	n.log.Info("looking for a first neighbour", "seeds", len(m.Seeds))
	way, err := n.way(m, reach.Stranger{Chain: m.Chain}, nil)
	if err != nil {
		return err
	}
	seeker, err := reach.Seek(way)
	if err != nil {
		return err
	}
	answers, byStick := &enrolling{n: n}, rootSeeker{m.ID, make(chan *identity.RootRecord)}
	server := api.New(api.Config{
		Hosts: d.hosts, HostAllowed: d.page.HostAllowed, OldDevice: d.page.OldDevice, Hub: n.hub, Web: d.page.WithInstall(n.page()), Log: n.log,
		Chat: answers, Node: answers,
		Features: []api.Feature{
			api.ServeHealth(n.figures.Health), api.ServeCarrier(byStick), api.ServePage(d.page), api.ServeConfigs(answers), api.ServeProvision(answers),
			api.Mount(invitation.Routes(answers.acceptInvitation)),
		},
	})
	ctx, done := context.WithCancel(ctx)
	defer done()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return seeker.Run(ctx) })
	group.Go(func() error {
		return d.serve(ctx, server, func() { ready(n.ready(m, d)) }, seeker.Ready()...)
	})
	group.Go(func() error {
		defer done()
		root, err := seeker.Root(ctx, byStick.found)
		if err != nil {
			return ignoreEnd(ctx, err)
		}
		n.log.Info("met the network", "network", root.ID().Short())
		return n.home.SetRoot(root)
	})
	return group.Wait()
}

func ignoreEnd(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}
