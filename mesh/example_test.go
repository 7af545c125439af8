package mesh_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/identity"
	"outrider/mesh/memstore"
)

// A bundle is submitted while its destination is unreachable, and delivered
// when a link comes up.
func Example() {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	start := func(id identity.NodeID, store mesh.Store) *mesh.Shell {
		agent := mesh.NewShell(mesh.ShellConfig{
			Self:  id,
			Store: store,
			Blind: true, // no network keys: control objects are not verified
			Log:   slog.New(slog.DiscardHandler),
		})
		running.Go(func() { panicOn(agent.Run(ctx)) })
		return agent
	}
	alphaID, bravoID := identity.NodeID{1}, identity.NodeID{2}
	alpha, bravo := start(alphaID, memstore.New(1)), start(bravoID, memstore.New(2))

	// Bundles are addressed to tags, not to nodes.
	tag := identity.Tag{42}
	events := bravo.Events()
	defer events.Close()
	bravo.Watch([]identity.Tag{tag}, nil)

	// The mesh does not encrypt. Real payloads come from package envelope.
	header := bundle.Header{Version: 1, Kind: bundle.KindMessage, Tag: tag, Lifetime: time.Hour}
	sent, err := bundle.New(header, []byte("bridge is open"), 0)
	panicOn(err)
	panicOn(alpha.Submit(ctx, sent, mesh.SubmitOptions{}))

	// AddLink serves a link until it ends, here by cancellation.
	a, b := memcla.Pipe(alphaID, bravoID, 1, memcla.Options{Class: cla.LAN})
	running.Go(func() { _ = alpha.AddLink(ctx, a) })
	running.Go(func() { _ = bravo.AddLink(ctx, b) })

	for {
		event, err := events.Next(ctx)
		panicOn(err)
		if arrived, ok := event.(mesh.Arrived); ok {
			received, err := bravo.Load(ctx, arrived.ID)
			panicOn(err)
			fmt.Printf("%s\n", received.Payload)
			break
		}
	}
	// Output: bridge is open
}

func panicOn(err error) {
	if err != nil {
		panic(err)
	}
}
