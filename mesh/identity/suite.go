package identity

import (
	"crypto/cipher"
	"crypto/fips140"
	"crypto/rand"
	"fmt"

	"golang.org/x/crypto/chacha20poly1305"
	"golang.org/x/sys/cpu"
)

// A Suite is an AEAD for bulk data. All have the format and the overhead of Seal.
type Suite uint8

// The suites. Every release reads AESGCM.
const (
	AESGCM Suite = iota
	ChaCha20Poly1305
)

// Suites is what a machine announces about its ciphers. The zero value stands for an
// earlier release.
type Suites struct {
	ChaCha  bool // it accepts ChaCha20Poly1305
	FastAES bool // it has instructions for AES-GCM
}

// LocalSuites describes this machine. In FIPS mode it accepts only AES.
func LocalSuites() Suites {
	return Suites{
		ChaCha:  !fips140.Enabled(),
		FastAES: cpu.X86.HasAES && cpu.X86.HasPCLMULQDQ || cpu.ARM64.HasAES && cpu.ARM64.HasPMULL, // Go uses none on 32-bit ARM
	}
}

// And returns what holds for both machines.
func (s Suites) And(o Suites) Suites { return Suites{s.ChaCha && o.ChaCha, s.FastAES && o.FastAES} }

// Best returns the fastest suite that is accepted.
func (s Suites) Best() Suite {
	if s.ChaCha && !s.FastAES {
		return ChaCha20Poly1305
	}
	return AESGCM
}

// Cipher prepares a key. ChaCha20Poly1305 derives its own from it, so that no key serves
// two algorithms.
func (s Suite) Cipher(key [32]byte) Cipher {
	if s == AESGCM {
		return NewCipher(key)
	}
	key = Derive(key, labelChaCha)
	var aead cipher.AEAD
	var err error
	// Data from before FIPS mode was switched on must stay readable.
	fips140.WithoutEnforcement(func() { aead, err = chacha20poly1305.New(key[:]) })
	if err != nil {
		panic(fmt.Sprintf("identity: ChaCha20-Poly1305 with a 32-byte key: %v", err))
	}
	return Cipher{randomNonce{aead}}
}

// randomNonce puts a random nonce before each ciphertext, as cipher.NewGCMWithRandomNonce
// does. Input and output must not overlap.
type randomNonce struct{ aead cipher.AEAD }

func (randomNonce) NonceSize() int { return 0 }
func (randomNonce) Overhead() int  { return SealOverhead }

func (r randomNonce) Seal(dst, _, plaintext, aad []byte) []byte {
	dst = append(dst, make([]byte, chacha20poly1305.NonceSize)...)
	nonce := dst[len(dst)-chacha20poly1305.NonceSize:]
	rand.Read(nonce)
	return r.aead.Seal(dst, nonce, plaintext, aad)
}

func (r randomNonce) Open(dst, _, sealed, aad []byte) ([]byte, error) {
	if len(sealed) < SealOverhead {
		return nil, ErrSealed
	}
	return r.aead.Open(dst, sealed[:chacha20poly1305.NonceSize], sealed[chacha20poly1305.NonceSize:], aad)
}
