package envelope

import (
	"slices"

	"outrider/mesh/identity"
)

// proofSize is the size of a Merkle root plus the issuer's signature.
const proofSize = len(treeHash{}) + sigSize

// A SignedOp is an operation (a signed change to a conversation) that is sent on its own, not
// inside a wrap (a key period's secret, encrypted for one device). Its encoding is the
// operation, the Merkle root of its wraps (zeros if it has none) and the issuer's signature.
// The wraps carry the same signature, so the issuer signs only once.
type SignedOp struct {
	Op
	Hash [32]byte
	Raw  []byte // the encoding, as received
}

// SignOp signs an operation that has no wraps, and sets its issuer to the device that owns the
// given key.
func SignOp(network identity.NetworkID, key identity.PrivateKey, op Op) (SignedOp, error) {
	op.Issuer = key.Public().DeviceID()
	raw, err := op.encode()
	if err != nil {
		return SignedOp{}, err
	}
	hash, root := hashOp(network, raw), treeHash{}
	sig := key.Sign(identity.DomainEpoch, epochSigned(hash, root))
	return SignedOp{op, hash, slices.Concat(raw, root[:], sig[:])}, nil
}

// SignOp signs an operation that has no wraps, with this device as its issuer.
func (k *Keyring) SignOp(op Op) (SignedOp, error) { return SignOp(k.self.Network, k.self.Key, op) }

// ParseSignedOp decodes an operation without verifying it. Use SignedBy for that.
func ParseSignedOp(network identity.NetworkID, raw []byte) (SignedOp, error) {
	if len(raw) <= proofSize {
		return SignedOp{}, malformed("signed operation")
	}
	body := raw[:len(raw)-proofSize]
	op, err := ParseOp(body)
	if err != nil {
		return SignedOp{}, err
	}
	return SignedOp{op, hashOp(network, body), slices.Clone(raw)}, nil
}

// SignedBy reports whether the given key belongs to the issuer and has signed the operation.
func (s SignedOp) SignedBy(key identity.PublicKey) bool {
	proof := s.Raw[len(s.Raw)-proofSize:]
	return key.DeviceID() == s.Issuer && key.Verify(identity.DomainEpoch, epochSigned(s.Hash, treeHash(proof)), proof[len(treeHash{}):])
}
