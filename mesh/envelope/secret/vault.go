// Package secret stores one device's secrets in a vault with secure deletion, and tracks
// the elapsed time after which they are erased.
package secret

import (
	"errors"
	"fmt"
	"iter"

	"outrider/mesh/identity"
)

// A Vault keeps small secrets and can forget them: after Shred and Commit no
// byte on the disk leads to the value. Implementations are safe for
// concurrent use.
type Vault interface {
	// Put sets a secret of at most 96 bytes; it may replace another.
	Put(id [16]byte, value []byte) error
	// Get returns the secret as the last Put left it, committed or not. For an
	// id that is not held the error wraps ErrNone.
	Get(id [16]byte) ([]byte, error)
	// Shred forgets a secret; one that is not held is no error.
	Shred(id [16]byte) error
	// Commit makes all Puts and Shreds since the last Commit durable, all or
	// none of them.
	Commit() error
}

// ErrNone is what a Vault's Get returns, alone or wrapped, for an id that it
// does not hold.
var ErrNone = errors.New("envelope: no such secret")

// Records keeps what is not secret but nobody's business: operations,
// rosters, numbers. The implementation encrypts it.
type Records interface {
	// PutRecord sets a record; nil deletes it. It is durable when it returns.
	PutRecord(key string, value []byte) error
	// Records yields the records whose keys begin with prefix, in any order.
	Records(prefix string) iter.Seq2[string, []byte]
}

// A Kind is a kind of secret: the first byte behind the label of its id.
type Kind byte

// The kinds, with what follows in the id and what is kept.
const (
	Prekey     Kind = 1 // number (4 B): KEM seed
	Epoch      Kind = 2 // epoch (8 B): tag key, header key, control key
	Chains     Kind = 3 // epoch (8 B), slot (2 B): mail key, counter, live key, counter
	Gap        Kind = 4 // epoch (8 B), slot (2 B), index (4 B): message key
	LastResort Kind = 5 // which one (4 B): KEM seed of a last resort after the first
	Seed       Kind = 6 // epoch (8 B), branch (2 B): seed of the chains below it
	Tree       Kind = 7 // epoch (8 B), branch (2 B): key of a branch; 0: of the whole tree
)

// A Box is a device's place in a vault. The ids it uses are MACs, so that they
// reveal neither epochs nor how many there are.
type Box struct {
	vault Vault
	ids   [32]byte
}

// NewBox returns the place of the device with that key.
func NewBox(v Vault, device identity.PrivateKey) Box {
	return Box{v, identity.Derive(device.Seed(), identity.LabelEnvelopeID)}
}

// An ID is where in the vault a secret is.
type ID [16]byte

// ID returns where a secret of a kind is.
func (b Box) ID(kind Kind, context ...[]byte) ID {
	m := identity.MAC(b.ids, identity.LabelEnvelopeID, append([][]byte{{byte(kind)}}, context...)...)
	return ID(m[:16])
}

// Put sets a secret that consists of parts.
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

// Shred forgets a secret with the next commit.
func (b Box) Shred(id ID) error {
	if err := b.vault.Shred(id); err != nil {
		return fmt.Errorf("envelope: erase secret: %w", err)
	}
	return nil
}

// Commit makes what was put and shredded durable.
func (b Box) Commit() error {
	if err := b.vault.Commit(); err != nil {
		return fmt.Errorf("envelope: commit secrets: %w", err)
	}
	return nil
}

// FellBack reports whether the vault has lost, to a damaged disk, what was
// committed last. A vault that can tell says so as long as it is open, and again
// when it is opened before a commit.
func (b Box) FellBack() bool {
	v, ok := b.vault.(interface{ FellBack() bool })
	return ok && v.FellBack()
}
