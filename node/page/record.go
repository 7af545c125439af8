package page

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"

	"outrider/mesh/identity"
	"outrider/store/keep"
)

// FileName is the file in a node's data directory that holds the key of the node's own CA. It is
// stored in two copies, and encrypted with the node's key, without which it is useless.
//
//	"outrider page-ca 1\n", then nonce 12 and the record, AES-256-GCM
const FileName = "page-ca"

const fileMagic = "outrider page-ca 1\n"

// The values of record.Shared: whether and why a node uses the network CA, which all nodes of a
// network share.
const (
	sharedOff   uint8 = iota
	sharedKept        // kept for devices that already trust it, until none needs it
	sharedAsked       // an admin wants it
)

// A record is the content of FileName, as a CBOR map. Unknown keys are skipped.
type record struct {
	Seed []byte `cbor:"1,keyasint"` // 32 bytes, for this node's CA
	// Before is set if devices trusted the network CA before this node had its own CA. In that
	// case the network CA has the main port for as long as it is in use, and this node's CA has
	// the next port.
	Before     bool   `cbor:"2,keyasint,omitempty"`
	Shared     uint8  `cbor:"3,keyasint,omitempty"` // sharedOff, sharedKept or sharedAsked
	Generation uint32 `cbor:"4,keyasint,omitempty"` // with sharedKept: the generation of the network secret from which the kept CA is derived
	Quiet      uint32 `cbor:"5,keyasint,omitempty"` // hours of running in which no device needed the network CA
	// Exact is set if the node's CA certifies Addrs instead of all private addresses. A CA of
	// release 2 or 3 stays as devices have installed it.
	Exact bool     `cbor:"6,keyasint,omitempty"`
	Addrs []string `cbor:"7,keyasint,omitempty"` // the most recently used first
	// First is what Addrs was when the certificate was first made, which Issued records.
	First  []string `cbor:"8,keyasint,omitempty"`
	Issued bool     `cbor:"9,keyasint,omitempty"`
}

func newRecord() record {
	seed := make([]byte, 32)
	rand.Read(seed) // never fails: crypto/rand
	return record{Seed: seed, Exact: true}
}

// recordKey derives the key that encrypts the record.
func recordKey(node identity.PrivateKey) [32]byte { return identity.Derive(node.Seed(), labelSeal) }

func (r record) seal(node identity.PrivateKey) ([]byte, error) {
	raw, err := identity.Marshal(r)
	if err != nil {
		return nil, err
	}
	return identity.AppendSeal([]byte(fileMagic), recordKey(node), raw, []byte(fileMagic)), nil
}

func openRecord(raw []byte, node identity.PrivateKey) (r record, err error) {
	if err := Check(raw); err != nil {
		return r, err
	}
	plain, err := identity.Open(recordKey(node), raw[len(fileMagic):], []byte(fileMagic))
	if err != nil {
		return r, errors.New("encrypted by another node")
	}
	if err := identity.UnmarshalOpen(plain, &r); err != nil {
		return r, err
	}
	if len(r.Seed) != 32 {
		return r, fmt.Errorf("a key of %d bytes", len(r.Seed))
	}
	return r, nil
}

// Check returns an error if raw is not in the format of FileName.
func Check(raw []byte) error {
	if !bytes.HasPrefix(raw, []byte(fileMagic)) || len(raw) < len(fileMagic)+identity.SealOverhead {
		return errors.New("no key of a page")
	}
	return nil
}

// Found creates a node's own CA in a data directory whose web app no device has opened yet. It
// does nothing if the directory has a CA already.
func Found(folder string, node identity.PrivateKey) error {
	path := filepath.Join(folder, FileName)
	if keep.Exists(path) {
		return nil
	}
	raw, err := newRecord().seal(node)
	if err == nil {
		err = keep.Write(path, raw)
	}
	if err != nil {
		return fmt.Errorf("page: write %s: %w", FileName, err)
	}
	return nil
}
