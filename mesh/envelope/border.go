package envelope

import (
	"cmp"
	"fmt"
	"slices"

	"outrider/mesh/identity"
)

// An epoch with devices of two networks names their border in its operation. The border
// stands in the place of the network's id wherever all members must come to the same
// hash. A wrap and a prekey stay bound to the network of their own device.

// BorderFunc says whether an epoch with these members may be of that border, or with a
// zero border of none. It is asked once, of an epoch that is authentic; the error is
// OpenEpoch's, and nothing has changed then. It is called with the keyring locked and
// must not call back.
type BorderFunc func(border identity.NetworkID, group identity.Conversation, members []Member) error

// Abroad is where a recipient of another network is reached.
type Abroad struct {
	Network identity.NetworkID
	TagKey  [32]byte // that both networks have
}

// Border names what two networks have together; the order does not matter.
func Border(a, b identity.NetworkID) identity.NetworkID {
	if slices.Compare(a[:], b[:]) > 0 {
		a, b = b, a
	}
	return identity.NetworkID(identity.Hash(identity.LabelBorder, a[:], b[:]))
}

// realm is what the names of an operation are made with.
func (s *Self) realm(o Op) identity.NetworkID { return cmp.Or(o.Border, s.Network) }

// networkOf is the network that has certified a recipient.
func (s *Self) networkOf(r Recipient) identity.NetworkID { return cmp.Or(r.Abroad.Network, s.Network) }

// checkAbroad keeps devices of another network out of all epochs but those of their border.
func (s *Self) checkAbroad(to []Recipient, border identity.NetworkID) error {
	for _, r := range to {
		if n := r.Abroad.Network; !n.IsZero() && Border(s.Network, n) != border {
			return fmt.Errorf("envelope: start epoch: a device of a network that the conversation is not with: %w", ErrPrekey)
		}
	}
	return nil
}

func (s *Self) permitBorder(e *epoch) error {
	if s.Border == nil {
		return nil // readable has refused every border
	}
	group, err := e.op.group()
	if err == nil {
		err = s.Border(e.op.Border, group, slices.Clone(e.roster))
	}
	if err != nil {
		return fmt.Errorf("envelope: open epoch: %w", err)
	}
	return nil
}
