package envelope

import (
	"cmp"
	"fmt"
	"slices"

	"outrider/mesh/identity"
)

// An epoch (a conversation's key period) starts with a signed operation, an Op. If the epoch's
// members belong to two federated networks, the operation carries a border: an ID derived from
// both networks' IDs. The border replaces the network ID in every hash on which all members
// must agree. Two things still use the ID of their own device's network: a prekey (a device's
// published encryption key), and a wrap (the epoch's secret, encrypted for one device).

// A BorderFunc decides whether an epoch with these members is allowed for the given border. A
// zero border means an epoch within one network.
//
// The function is called once, after the epoch has been authenticated. If it returns an error,
// OpenEpoch returns that error and changes nothing. The function runs with the keyring locked
// and must not call the keyring.
type BorderFunc func(border identity.NetworkID, group identity.Conversation, members []Member) error

// Abroad holds the addressing of a recipient in a federated network.
type Abroad struct {
	Network identity.NetworkID
	TagKey  [32]byte // shared by both networks, to derive recipient tags
}

// Border returns the ID that two federated networks share. The order of the arguments does not
// matter.
func Border(a, b identity.NetworkID) identity.NetworkID {
	if slices.Compare(a[:], b[:]) > 0 {
		a, b = b, a
	}
	return identity.NetworkID(identity.Hash(identity.LabelBorder, a[:], b[:]))
}

// realm returns the ID under which an operation is hashed: its border, or else this device's network.
func (s *Self) realm(o Op) identity.NetworkID { return cmp.Or(o.Border, s.Network) }

// networkOf returns the network that certified a recipient.
func (s *Self) networkOf(r Recipient) identity.NetworkID { return cmp.Or(r.Abroad.Network, s.Network) }

// checkAbroad returns an error if a recipient belongs to another network, unless the given
// border is the one between that network and this one.
func (s *Self) checkAbroad(to []Recipient, border identity.NetworkID) error {
	for _, r := range to {
		if n := r.Abroad.Network; !n.IsZero() && Border(s.Network, n) != border {
			return fmt.Errorf("envelope: start epoch: a device of a network that the conversation is not with: %w", ErrPrekey)
		}
	}
	return nil
}

// permitBorder asks Self.Border whether the epoch is allowed.
func (s *Self) permitBorder(e *epoch) error {
	if s.Border == nil {
		return nil // Self.readable has already refused every epoch with a border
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
