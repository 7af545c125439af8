package joining

import (
	"context"
	"fmt"
	"net"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/stick"
)

// RootSeeker is the carrier of a node that is enrolling: all it wants of a
// drive is the root record.
type RootSeeker struct {
	Network identity.NetworkID
	Found   chan *identity.RootRecord
}

func (s RootSeeker) CarryTerms() stick.CarryTerms { return stick.CarryTerms{Network: s.Network} }

func (s RootSeeker) TakeRoot(ctx context.Context, raw []byte) error {
	root, err := identity.ParseRoot(raw)
	if err != nil || root.ID() != s.Network {
		return fmt.Errorf("node: the USB drive's root record is not that of the network joined: %w", chat.ErrInvalid)
	}
	select {
	case s.Found <- root:
	case <-ctx.Done():
	}
	// A record ends ctx, this one or a neighbour's, so its end is no failure. The caller
	// asks for the terms next, and sees there how it went.
	return nil
}

func (s RootSeeker) Carried(wire.CarryResult) {} // without a contact

func (s RootSeeker) Carry(context.Context, net.Conn, identity.NodeID) error {
	return errEnrolling
}
