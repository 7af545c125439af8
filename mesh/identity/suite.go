package identity

import (
	"crypto/cipher"
	"crypto/fips140"
	"crypto/rand"
	"fmt"

	"golang.org/x/crypto/chacha20poly1305"
	"golang.org/x/sys/cpu"
)

// A Suite is an authenticated encryption algorithm (AEAD) for bulk data. Every suite has the
// same output format and overhead as Seal.
type Suite uint8

// The suites. Every release reads AESGCM.
const (
	AESGCM Suite = iota
	ChaCha20Poly1305
)

// Suites describes the ciphers that a machine supports, as it announces them to others. The
// zero value stands for a machine with an earlier release, which announces nothing.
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

// And returns the capabilities that both machines have.
func (s Suites) And(o Suites) Suites { return Suites{s.ChaCha && o.ChaCha, s.FastAES && o.FastAES} }

// Best returns the fastest suite among those that s accepts.
func (s Suites) Best() Suite {
	if s.ChaCha && !s.FastAES {
		return ChaCha20Poly1305
	}
	return AESGCM
}

// Cipher returns a Cipher that uses this suite with the given key. For ChaCha20Poly1305 it
// derives a separate key from the given one, so that no key is used with two algorithms.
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
