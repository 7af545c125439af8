package reach

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"outrider/mesh/cla"
	"outrider/mesh/crowd"
	"outrider/mesh/identity"
)

// Links is a transport: it makes and accepts links over one medium, as p2p.Layer does over IP.
type Links interface {
	cla.Layer
	Ready() <-chan struct{} // closed once the transport listens
	Connected(identity.NodeID) bool
	// FetchRoot asks a known node for its network's root record, from which all certificates
	// are verified. Ask does the same for whichever node is at addr, and also returns that
	// node's ID.
	FetchRoot(context.Context, identity.NodeID, []string) ([]byte, error)
	Ask(ctx context.Context, addr string) (id identity.NodeID, root []byte, err error)
	Recheck()                              // closes links to peers that are no longer admitted
	Spread()                               // offers peers the network secrets that they lack
	Refused() crowd.Report                 // reports on rejected inbound connections
	TurnedAway() (crowded, refused uint64) // counts rejected connections: over the limit, and not admitted
}

// A Layer is a transport with the speed class of its medium.
type Layer struct {
	Links
	Class cla.Class
}

// Layers are all of a node's transports, the fastest first. A neighbour that is linked over one
// is not dialled over another.
type Layers []Layer

// Run serves the links of all layers until ctx ends or a layer fails.
func (l Layers) Run(ctx context.Context, serve func(context.Context, cla.Link)) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, one := range l {
		g.Go(func() error { return one.Run(ctx, serve) })
	}
	return g.Wait()
}

// Ready returns a channel for each layer that is closed when it listens.
func (l Layers) Ready() (all []<-chan struct{}) {
	for _, one := range l {
		all = append(all, one.Ready())
	}
	return all
}

// Dial makes a link over the fastest layer that reaches the peer. If none does, class is that
// of the slowest.
func (l Layers) Dial(ctx context.Context, peer identity.NodeID, addrs []string) (class cla.Class, err error) {
	for _, one := range l {
		class = one.Class
		dialErr := one.Dial(ctx, peer, addrs)
		if dialErr == nil {
			return class, nil
		}
		err = errors.Join(err, dialErr)
	}
	return class, err
}

// thinnest returns the class of the slowest layer.
func (l Layers) thinnest() cla.Class {
	class := cla.LAN
	for _, one := range l {
		class = min(class, one.Class)
	}
	return class
}

// expect gives layers with a connection limit a function that identifies the peers to reserve
// slots for.
func (l Layers) expect(f func(identity.NodeID) bool) {
	for _, one := range l {
		if e, ok := one.Links.(interface {
			Expect(func(identity.NodeID) bool)
		}); ok {
			e.Expect(f)
		}
	}
}

// probe checks that a linked peer is still alive, on layers that support it.
func (l Layers) probe(peer identity.NodeID) {
	for _, one := range l {
		if p, ok := one.Links.(interface{ Probe(identity.NodeID) }); ok {
			p.Probe(peer)
		}
	}
}

// Connected reports whether there is a live link to peer.
func (l Layers) Connected(peer identity.NodeID) bool {
	for _, one := range l {
		if one.Connected(peer) {
			return true
		}
	}
	return false
}

func (l Layers) fetchRoot(ctx context.Context, peer identity.NodeID, addrs []string) (raw []byte, err error) {
	for _, one := range l {
		if raw, err = one.FetchRoot(ctx, peer, addrs); err == nil {
			break
		}
	}
	return raw, err
}

func (l Layers) ask(ctx context.Context, addr string) (id identity.NodeID, root []byte, err error) {
	for _, one := range l {
		if id, root, err = one.Ask(ctx, addr); err == nil {
			break
		}
	}
	return id, root, err
}
