package node

import (
	"context"
	"fmt"
	"net"

	"outrider/mesh/cla"
	"outrider/mesh/cla/pipe"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/clocks"
	"outrider/node/stick"
)

// carrier is the node's side of a contact with a stick (package stick), whose agent
// is a neighbour that the operator vouches for.
type carrier struct{ n *member }

var _ stick.Carrier = carrier{}

// CarryTerms tells a stick's agent what it must know of the network.
func (c carrier) CarryTerms() stick.CarryTerms {
	secret := c.n.roster.Secrets()[0]
	return stick.CarryTerms{
		Network: c.n.root.ID(), Root: c.n.root.Raw(), Salt: secret.ReconcileSalt(), Generation: uint64(secret.Generation),
		Opsec: c.n.root.Preset() == identity.PresetOpsec, Ceiling: c.n.root.Preset().MaxDelay(), ClockTrusted: c.n.clock.Trusted() || clocks.KernelSynced(),
	}
}

// Carry is a contact with the stick behind conn. It returns when the contact
// ends.
func (c carrier) Carry(ctx context.Context, conn net.Conn, medium identity.NodeID) error {
	stream, ok := conn.(pipe.Conn)
	if !ok {
		return fmt.Errorf("node: carry: a stream of type %T cannot be a link", conn)
	}
	link := pipe.New(stream, nil, medium, cla.Info{Class: cla.LAN, Addr: "carry", Version: 1})
	c.n.sticks.Add(1)
	defer c.n.sticks.Add(-1)
	c.n.reach.Serve(ctx, link)
	return nil
}

// Carried remembers how the stick was found, for the operator, until the next
// contact or the end of the node.
func (c carrier) Carried(r wire.CarryResult) {
	c.n.lastCarry.Store(&wire.HealthCarry{Ended: c.n.clock.Now(), CarryResult: r})
}

// TakeRoot has nothing to take: the record is known.
func (c carrier) TakeRoot(context.Context, []byte) error { return nil }

// rootSeeker is the carrier of a node that is enrolling: all it wants of a
// stick is the root record.
type rootSeeker struct {
	network identity.NetworkID
	found   chan *identity.RootRecord
}

var _ stick.Carrier = rootSeeker{}

func (s rootSeeker) CarryTerms() stick.CarryTerms { return stick.CarryTerms{Network: s.network} }

func (s rootSeeker) TakeRoot(ctx context.Context, raw []byte) error {
	root, err := identity.ParseRoot(raw)
	if err != nil || root.ID() != s.network {
		return fmt.Errorf("node: the USB drive's root record is not that of the network joined: %w", chat.ErrInvalid)
	}
	select {
	case s.found <- root:
	case <-ctx.Done():
	}
	// A record ends ctx, this one or a neighbour's, so its end is no failure. The caller
	// asks for the terms next, and sees there how it went.
	return nil
}

func (s rootSeeker) Carried(wire.CarryResult) {} // without a contact

func (s rootSeeker) Carry(context.Context, net.Conn, identity.NodeID) error { return errEnrolling }
