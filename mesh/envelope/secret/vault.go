// Package secret stores one device's secrets in a vault with secure deletion, and tracks the
// elapsed time after which they are erased.
//
// Callers implement Vault and Records. Box addresses a device's secrets in a Vault, and Age is
// the clock by which they expire.
package secret

import (
	"errors"
	"fmt"
	"iter"

	"outrider/mesh/identity"
)

// A Vault stores small secrets and can erase them securely: after Shred and Commit the value
// cannot be recovered from the disk. Implementations must be safe for concurrent use.
type Vault interface {
	// Put sets a secret of at most 96 bytes; it may replace another.
	Put(id [16]byte, value []byte) error
	// Get returns the secret as the last Put left it, committed or not. For an
	// id that is not held the error wraps ErrNone.
	Get(id [16]byte) ([]byte, error)
	// Shred erases a secret. An unknown id is not an error.
	Shred(id [16]byte) error
	// Commit makes all Puts and Shreds since the last Commit durable, all or
	// none of them.
	Commit() error
}

// ErrNone is what a Vault's Get returns, alone or wrapped, for an id that it
// does not hold.
var ErrNone = errors.New("envelope: no such secret")

// Records is a key-value store for data that is private but needs no secure deletion, such as
// operations, rosters and counters. The implementation must encrypt it.
type Records interface {
	// PutRecord sets a record; nil deletes it. It is durable when it returns.
	PutRecord(key string, value []byte) error
	// Records yields the records whose keys begin with prefix, in any order.
	Records(prefix string) iter.Seq2[string, []byte]
}

// A Kind is a kind of secret. It is the first input to the MAC that yields the secret's ID.
type Kind byte

// The kinds. Each comment gives the other inputs to the ID, then the stored value.
const (
	Prekey     Kind = 1 // number (4 B): KEM seed
	Epoch      Kind = 2 // epoch (8 B): tag key, header key, control key
	Chains     Kind = 3 // epoch (8 B), slot (2 B): mail key, counter, live key, counter
	Gap        Kind = 4 // epoch (8 B), slot (2 B), index (4 B): message key
	LastResort Kind = 5 // generation (4 B): KEM seed of a last-resort prekey after the first
	Seed       Kind = 6 // epoch (8 B), branch (2 B): seed of the chains below it
	Tree       Kind = 7 // epoch (8 B), branch (2 B): key of a branch, or for branch 0 of the whole tree
)

// A Box is one device's namespace in a Vault. Its IDs are MACs, so that they reveal neither the
// epochs nor their number.
type Box struct {
	vault Vault
	ids   [32]byte // MAC key for IDs
}

// NewBox returns the Box of the device with the given key.
func NewBox(v Vault, device identity.PrivateKey) Box {
	return Box{v, identity.Derive(device.Seed(), identity.LabelEnvelopeID)}
}

// An ID is the key under which the vault stores a secret.
type ID [16]byte

// ID returns the ID of the secret with the given kind and context.
func (b Box) ID(kind Kind, context ...[]byte) ID {
	m := identity.MAC(b.ids, identity.LabelEnvelopeID, append([][]byte{{byte(kind)}}, context...)...)
	return ID(m[:16])
}

// Put stores the concatenation of parts as one secret.
func (b Box) Put(id ID, parts ...[]byte) error {
	var value []byte
	for _, p := range parts {
		value = append(value, p...)
	}
	defer clear(value)
	if err := b.vault.Put(id, value); err != nil {
		return fmt.Errorf("envelope: store secret: %w", err)
	}
	return nil
}

// Get returns a secret of exactly size bytes, or ErrNone.
func (b Box) Get(id ID, size int) ([]byte, error) {
	v, err := b.vault.Get(id)
	switch {
	case errors.Is(err, ErrNone):
		return nil, ErrNone
	case err != nil:
		return nil, fmt.Errorf("envelope: read secret: %w", err)
	case len(v) != size:
		return nil, fmt.Errorf("envelope: read secret: %d bytes, want %d", len(v), size)
	}
	return v, nil
}

// Key returns a secret of 32 bytes, or ErrNone.
func (b Box) Key(id ID) (k [32]byte, err error) {
	v, err := b.Get(id, len(k))
	if err != nil {
		return k, err
	}
	defer clear(v)
	return [32]byte(v), nil
}

// Shred erases a secret with the next commit.
func (b Box) Shred(id ID) error {
	if err := b.vault.Shred(id); err != nil {
		return fmt.Errorf("envelope: erase secret: %w", err)
	}
	return nil
}

// Commit makes all earlier calls of Put and Shred durable.
func (b Box) Commit() error {
	if err := b.vault.Commit(); err != nil {
		return fmt.Errorf("envelope: commit secrets: %w", err)
	}
	return nil
}

// FellBack reports whether disk damage made the vault lose its latest commit. A vault that can
// detect this reports it for as long as it is open, and after reopening until there has been a
// new commit.
func (b Box) FellBack() bool {
	v, ok := b.vault.(interface{ FellBack() bool })
	return ok && v.FellBack()
}
