// Package note defines the encrypted messages of fleet management: an admin's [Order] and a
// node's [Report]. Each is signed, and then encrypted for the whole network with [Seal].
// ../FLEET.md describes them, and calls an order a command.
package note

import (
	"encoding/binary"
	"errors"
	"fmt"

	"outrider/mesh/identity"
)

// MaxSealed is the largest encrypted note, in bytes. A longer one would not reach every node
// (mesh/PROTOCOL.md 4).
const MaxSealed = 4096

// ErrMalformed is wrapped by errors about bytes that are not a valid note.
var ErrMalformed = errors.New("no note about nodes")

// signed is a note before encryption.
type signed struct {
	_         struct{} `cbor:",toarray"`
	Body      []byte
	Signer    []byte // a node's key, or an admin's certificate
	Signature []byte
}

func sign(network identity.NetworkID, d identity.Domain, key identity.PrivateKey, signer []byte, v any) ([]byte, error) {
	body, err := identity.Marshal(v)
	if err != nil {
		return nil, err
	}
	sig := key.Sign(d, append(network[:], body...))
	raw, err := identity.Marshal(signed{Body: body, Signer: signer, Signature: sig[:]})
	if err == nil && len(raw)+4+identity.SealOverhead > MaxSealed {
		err = fmt.Errorf("longer than %d bytes: %w", MaxSealed, ErrMalformed)
	}
	return raw, err
}

func split(raw []byte) (s signed, err error) {
	if len(raw) > MaxSealed || identity.Unmarshal(raw, &s) != nil {
		return s, ErrMalformed
	}
	return s, nil
}

// read checks the signature and then decodes the body. It skips fields of later releases.
func (s signed) read(network identity.NetworkID, d identity.Domain, key identity.PublicKey, into any) error {
	if !key.Verify(d, append(network[:], s.Body...), s.Signature) {
		return identity.ErrSignature
	}
	if err := identity.UnmarshalOpen(s.Body, into); err != nil {
		return fmt.Errorf("%v: %w", err, ErrMalformed)
	}
	return nil
}

// IsReport reports whether a note is a report and not an order. It verifies nothing.
func IsReport(raw []byte) bool {
	s, err := split(raw)
	return err == nil && len(s.Signer) == len(identity.NodeID{})
}

// SignedBy reports whether a note names a node as its signer. It verifies nothing.
func SignedBy(raw []byte, node identity.NodeID) bool {
	s, err := split(raw)
	return err == nil && string(s.Signer) == string(node[:])
}

// Tag returns the bundle tag of the notes under a generation of the network secret.
func Tag(s identity.NetworkSecret) identity.Tag {
	sum := identity.MAC(s.TagKey(), identity.LabelFleetTag)
	return identity.Tag(sum[:8])
}

func key(s identity.NetworkSecret) [32]byte {
	return identity.Derive(s.ControlKey(), identity.LabelFleetSeal)
}

// Seal encrypts a signed note into a bundle's payload.
func Seal(s identity.NetworkSecret, raw []byte) []byte {
	head := binary.BigEndian.AppendUint32(nil, s.Generation)
	return append(head, identity.Seal(key(s), raw, head)...)
}

// Open decrypts a payload with the secret of the generation that it names.
func Open(secrets []identity.NetworkSecret, payload []byte) ([]byte, error) {
	if len(payload) < 4 || len(payload) > MaxSealed {
		return nil, ErrMalformed
	}
	for _, s := range secrets {
		if s.Generation != binary.BigEndian.Uint32(payload) {
			continue
		}
		if raw, err := identity.Open(key(s), payload[4:], payload[:4]); err == nil { // two admins may each have made this generation
			return raw, nil
		}
	}
	return nil, ErrMalformed
}
