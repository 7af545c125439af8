package node

import (
	"context"

	"golang.org/x/sync/errgroup"

	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/api"
	"outrider/node/home"
	"outrider/node/internal/identity/invitation"
	"outrider/node/internal/joining"
	"outrider/node/reach"
	"outrider/node/rules"
)

// enrol looks for neighbours until one hands over the root record whose hash
// the join link carried. Nobody can be judged before, so nobody is admitted
// and nothing but the record is taken.
func (n *Node) enrol(ctx context.Context, m *home.Membership, ready func(Ready)) error {
	n.log.Info("looking for a first neighbour", "seeds", len(m.Seeds))
	links, err := n.transports(m, reach.Stranger{Chain: m.Chain}, nil, nil)
	if err != nil {
		return err
	}
	seeker, err := reach.Seek(links)
	if err != nil {
		return err
	}
	answers := &joining.Pending{Home: n.home, Gate: n.gate, About: n.process.Status, Log: n.log}
	byDrive := joining.RootSeeker{Network: m.ID, Found: make(chan *identity.RootRecord)}
	c := n.apiConfig()
	c.Chat, c.Node = answers, answers
	c.Features = append(c.Features, api.ServeCarrier(byDrive), api.Mount(rules.Routes(answers), admin.NetworkRoutes(answers), invitation.Routes(answers.AcceptInvitation)))
	server := api.New(c)
	ctx, done := context.WithCancel(ctx)
	defer done()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return seeker.Run(ctx) })
	group.Go(func() error {
		return n.listeners.Serve(ctx, server, func() { ready(n.ready(m)) }, seeker.Ready()...)
	})
	group.Go(func() error {
		defer done()
		root, err := seeker.Root(ctx, byDrive.Found)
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
