// Package nodekey encrypts to a node with HPKE.
// An offline admin knows only that node's Ed25519 key, which is mapped to X25519 (RFC 7748, 4.1).
package nodekey

import (
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/sha512"
	"math/big"
	"slices"

	"outrider/mesh/identity"
)

// Encrypt encrypts to a node. info separates the purposes.
func Encrypt(node identity.NodeID, info, plain []byte) ([]byte, error) {
	one := big.NewInt(1)
	p := new(big.Int).Sub(new(big.Int).Lsh(one, 255), big.NewInt(19))
	node[31] &= 0x7f // the sign of x
	slices.Reverse(node[:])
	y := new(big.Int).SetBytes(node[:])
	u := new(big.Int).ModInverse(new(big.Int).Sub(one, y), p)
	if u == nil {
		return nil, identity.ErrMalformed
	}
	raw := u.Mod(u.Mul(u, y.Add(y, one)), p).FillBytes(make([]byte, 32))
	slices.Reverse(raw)
	key, err := hpke.DHKEM(ecdh.X25519()).NewPublicKey(raw)
	if err != nil {
		return nil, err
	}
	return hpke.Seal(key, hpke.HKDFSHA256(), hpke.AES256GCM(), info, plain)
}

// Decrypt reverses Encrypt.
func Decrypt(node identity.PrivateKey, info, ciphertext []byte) ([]byte, error) {
	seed := node.Seed()
	scalar := sha512.Sum512(seed[:])
	key, err := hpke.DHKEM(ecdh.X25519()).NewPrivateKey(scalar[:32])
	if err != nil {
		return nil, err
	}
	return hpke.Open(key, hpke.HKDFSHA256(), hpke.AES256GCM(), info, ciphertext)
}
