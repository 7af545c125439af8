package fleet

import (
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/sha512"
	"math/big"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/fleet/note"
)

// Every node reads every note, so secrets in a note are encrypted to one node with HPKE.
// An offline admin knows only that node's Ed25519 key, which is mapped to X25519 (RFC 7748, 4.1).

// What an encrypted field is for: HPKE's info.
const (
	forCard = "card"
	forCore = "core"
)

func encryptTo(node identity.NodeID, purpose string, plain []byte) ([]byte, error) {
	one := big.NewInt(1)
	p := new(big.Int).Sub(new(big.Int).Lsh(one, 255), big.NewInt(19))
	node[31] &= 0x7f // the sign of x
	slices.Reverse(node[:])
	y := new(big.Int).SetBytes(node[:])
	u := new(big.Int).ModInverse(new(big.Int).Sub(one, y), p)
	if u == nil {
		return nil, note.ErrMalformed
	}
	raw := u.Mod(u.Mul(u, y.Add(y, one)), p).FillBytes(make([]byte, 32))
	slices.Reverse(raw)
	key, err := hpke.DHKEM(ecdh.X25519()).NewPublicKey(raw)
	if err != nil {
		return nil, err
	}
	return hpke.Seal(key, hpke.HKDFSHA256(), hpke.AES256GCM(), append(identity.LabelFleetSeal.Prefix(), purpose...), plain)
}

func decrypt(node identity.PrivateKey, purpose string, ciphertext []byte) ([]byte, error) {
	seed := node.Seed()
	scalar := sha512.Sum512(seed[:])
	key, err := hpke.DHKEM(ecdh.X25519()).NewPrivateKey(scalar[:32])
	if err != nil {
		return nil, err
	}
	return hpke.Open(key, hpke.HKDFSHA256(), hpke.AES256GCM(), append(identity.LabelFleetSeal.Prefix(), purpose...), ciphertext)
}
