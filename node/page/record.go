package page

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"

	"outrider/mesh/identity"
	"outrider/store/keep"
)

// FileName is the file in a node's folder that holds the key of the node's own
// authority. It is kept twice, and sealed under the node's key: alone it is
// worth nothing.
//
//	"outrider page-ca 1\n", then nonce 12 and the record, AES-256-GCM
const FileName = "page-ca"

const fileMagic = "outrider page-ca 1\n"

const (
	nonceBytes = 12
	tagBytes   = 16
)

// What a node does with the authority that all nodes of its network share.
const (
	sharedOff   uint8 = iota
	sharedKept        // until no device needs it
	sharedAsked       // an admin wants it
)

// A record is a CBOR map. Keys that this program does not know are skipped.
type record struct {
	Seed []byte `cbor:"1,keyasint"` // 32 bytes, of this node's authority
	// Before is set where devices had the network's authority first. It then has
	// the page's own port while it is in use, and this node's the next one.
	Before     bool   `cbor:"2,keyasint,omitempty"`
	Shared     uint8  `cbor:"3,keyasint,omitempty"`
	Generation uint32 `cbor:"4,keyasint,omitempty"` // of the network's secret, with sharedKept
	Quiet      uint32 `cbor:"5,keyasint,omitempty"` // hours of running in which no device needed it
}

func newRecord() record {
	seed := make([]byte, 32)
	rand.Read(seed) // never fails: crypto/rand
	return record{Seed: seed}
}

func box(node identity.PrivateKey) (cipher.AEAD, error) {
	key := identity.Derive(node.Seed(), labelSeal)
	block, err := aes.NewCipher(key[:])
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func (r record) seal(node identity.PrivateKey) ([]byte, error) {
	raw, err := identity.Marshal(r)
	if err != nil {
		return nil, err
	}
	b, err := box(node)
	if err != nil {
		return nil, err
	}
	return b.Seal([]byte(fileMagic), nil, raw, []byte(fileMagic)), nil
}

func openRecord(raw []byte, node identity.PrivateKey) (r record, err error) {
	if err := Check(raw); err != nil {
		return r, err
	}
	b, err := box(node)
	if err != nil {
		return r, err
	}
	plain, err := b.Open(nil, nil, raw[len(fileMagic):], []byte(fileMagic))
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

// Check says why bytes are no such file.
func Check(raw []byte) error {
	if !bytes.HasPrefix(raw, []byte(fileMagic)) || len(raw) < len(fileMagic)+nonceBytes+tagBytes {
		return errors.New("no key of a page")
	}
	return nil
}

// Found gives a folder whose page no device knows yet an authority of its own.
// One that has it keeps it.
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
