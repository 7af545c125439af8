// Package nodekey encrypts to a node with HPKE, and agrees on secrets with one. An offline
// admin knows only that node's Ed25519 key, which is mapped to X25519 (RFC 7748, 4.1). Start
// with [Encrypt] and [Shared].
package nodekey

import (
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/sha512"
	"math/big"
	"slices"

	"outrider/mesh/identity"
)

// publicKey maps an Ed25519 key to X25519.
func publicKey(key [32]byte) (*ecdh.PublicKey, error) {
	one := big.NewInt(1)
	p := new(big.Int).Sub(new(big.Int).Lsh(one, 255), big.NewInt(19))
	key[31] &= 0x7f // the sign of x
	slices.Reverse(key[:])
	y := new(big.Int).SetBytes(key[:])
	u := new(big.Int).ModInverse(new(big.Int).Sub(one, y), p)
	if u == nil {
		return nil, identity.ErrMalformed
	}
	raw := u.Mod(u.Mul(u, y.Add(y, one)), p).FillBytes(make([]byte, 32))
	slices.Reverse(raw)
	return ecdh.X25519().NewPublicKey(raw)
}

func scalar(key identity.PrivateKey) []byte {
	seed := key.Seed()
	sum := sha512.Sum512(seed[:])
	return sum[:32]
}

// Encrypt encrypts to a node. info separates the purposes.
func Encrypt(node identity.NodeID, info, plain []byte) ([]byte, error) {
	public, err := publicKey(node)
	if err != nil {
		return nil, err
	}
	key, err := hpke.NewDHKEMPublicKey(public)
	if err != nil {
		return nil, err
	}
	return hpke.Seal(key, hpke.HKDFSHA256(), hpke.AES256GCM(), info, plain)
}

// Decrypt reverses Encrypt.
func Decrypt(node identity.PrivateKey, info, ciphertext []byte) ([]byte, error) {
	key, err := hpke.DHKEM(ecdh.X25519()).NewPrivateKey(scalar(node))
	if err != nil {
		return nil, err
	}
	return hpke.Open(key, hpke.HKDFSHA256(), hpke.AES256GCM(), info, ciphertext)
}

// Shared returns the static Diffie-Hellman secret of two keys. The caller derives its keys from it.
func Shared(own identity.PrivateKey, other identity.PublicKey) ([32]byte, error) {
	private, err := ecdh.X25519().NewPrivateKey(scalar(own))
	if err != nil {
		return [32]byte{}, err
	}
	public, err := publicKey(other)
	if err != nil {
		return [32]byte{}, err
	}
	secret, err := private.ECDH(public)
	if err != nil {
		return [32]byte{}, err
	}
	return [32]byte(secret), nil
}
