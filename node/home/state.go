package home

import (
	"fmt"
	"slices"

	"outrider/mesh/identity"
)

// state is the content of the state file. The node's key and the network secrets are stored
// unencrypted, because a relay must restart unattended after a power cut. They let their holder
// connect to other nodes, but cannot decrypt messages.
type state struct {
	Version  uint64            `cbor:"1,keyasint"`
	NodeSeed [32]byte          `cbor:"2,keyasint"`
	Network  *Membership       `cbor:"3,keyasint,omitempty"`
	Publish  []Publication     `cbor:"4,keyasint,omitempty"` // control objects that are waiting to be handed to the mesh
	Users    []hosted          `cbor:"5,keyasint,omitempty"`
	Clock    clockState        `cbor:"6,keyasint"`
	Blocked  []identity.NodeID `cbor:"7,keyasint,omitempty"` // the nodes that the operator has blocked
}

// Membership is what the node knows of its network.
type Membership struct {
	ID      identity.NetworkID `cbor:"1,keyasint"`
	Name    string             `cbor:"2,keyasint"`
	Root    []byte             `cbor:"3,keyasint,omitempty"` // the record that names the network's root key; absent until a neighbour has sent it
	Secrets []Secret           `cbor:"4,keyasint"`           // newest first
	Chain   []byte             `cbor:"5,keyasint"`           // this node's certificate chain
	Seeds   []string           `cbor:"6,keyasint,omitempty"` // addresses from the join link
	// Unverified is set while the clock that accepted the join link is not trusted. Void is set
	// once it is certain that the link had expired.
	Unverified *Unverified `cbor:"7,keyasint,omitempty"`
	Void       bool        `cbor:"8,keyasint,omitempty"`
}

// Secret is the stored form of a network secret, the shared key that protects discovery and
// control objects (signed certificates, revocations and the like). identity.NetworkSecret has
// no encoding of its own.
type Secret struct {
	Generation uint32   `cbor:"1,keyasint"`
	Secret     [32]byte `cbor:"2,keyasint"`
	Voucher    []byte   `cbor:"3,keyasint,omitempty"` // an admin's signature over the secret; absent until a neighbour has sent it
	Admin      []byte   `cbor:"4,keyasint,omitempty"` // that admin's certificate
	Retired    int64    `cbor:"5,keyasint,omitempty"` // when a newer secret arrived, in Unix seconds; 0 for the newest
}

// A Publication is an encrypted control object that this node must hand to the mesh. It stays
// in the state file until the store has it.
type Publication struct {
	Payload []byte `cbor:"1,keyasint"`
	Urgent  bool   `cbor:"2,keyasint,omitempty"`
}

// hosted is a user whose keys are stored on this node. Names are not stored here: they are kept
// only in encrypted profiles.
type hosted struct {
	ID  identity.UserID    `cbor:"1,keyasint"`
	Key identity.PublicKey `cbor:"2,keyasint,omitempty"` // the user's public key
	// Aside counts how often the user's keys were replaced on this node (see ReplaceKeys). The
	// Nth replacement moves the old keys to the subdirectory aside-N.
	Aside uint32 `cbor:"3,keyasint,omitempty"`
}

type clockState struct {
	Floor int64 `cbor:"1,keyasint"` // lower bound on the true time, in Unix seconds
}

const stateVersion = 1

// checkState returns an error unless raw is a valid state of this version, or any state of a
// later one.
func checkState(raw []byte) error {
	if laterVersion(raw) != 0 {
		return nil
	}
	var s state
	err := identity.Unmarshal(raw, &s)
	if err == nil && s.Version != stateVersion {
		err = fmt.Errorf("version %d", s.Version)
	}
	return err
}

// laterVersion returns the version of a state that is too new for this program, and otherwise
// 0. It decodes leniently, because strict decoding would report a later version's new fields as
// corruption.
func laterVersion(raw []byte) uint64 {
	var head struct {
		Version uint64 `cbor:"1,keyasint"`
	}
	if err := identity.UnmarshalOpen(raw, &head); err != nil || head.Version <= stateVersion {
		return 0
	}
	return head.Version
}

func (s state) clone() state {
	if s.Network != nil {
		m := *s.Network
		s.Network = &m
	}
	s.Publish = slices.Clone(s.Publish)
	s.Users = slices.Clone(s.Users)
	s.Blocked = slices.Clone(s.Blocked)
	return s
}
