package identity

import (
	"bytes"
	"crypto/fips140"
	"errors"
	"testing"

	"golang.org/x/crypto/chacha20poly1305"
)

func TestChaChaOnlyWhereAESIsSlowAndAllAcceptIt(t *testing.T) {
	server, board, fips, earlier := Suites{true, true}, Suites{ChaCha: true}, Suites{FastAES: true}, Suites{}
	for pair, want := range map[[2]Suites]Suite{
		{server, server}: AESGCM, {server, board}: ChaCha20Poly1305, {board, board}: ChaCha20Poly1305,
		{board, fips}: AESGCM, {board, earlier}: AESGCM, {server, earlier}: AESGCM,
	} {
		if a, b := pair[0].And(pair[1]).Best(), pair[1].And(pair[0]).Best(); a != want || b != want {
			t.Errorf("%+v choose %d and %d, want %d", pair, a, b, want)
		}
	}
	if LocalSuites().ChaCha == fips140.Enabled() {
		t.Errorf("FIPS mode is %v, and this machine announces %+v", fips140.Enabled(), LocalSuites())
	}
}

func TestChaChaFormat(t *testing.T) {
	key, plain, aad := [32]byte{7}, []byte("grid 4512"), []byte("place")
	c := ChaCha20Poly1305.Cipher(key)
	sealed := c.AppendSeal([]byte{0}, plain, aad)[1:]
	if len(sealed) != len(plain)+SealOverhead || bytes.Equal(sealed, c.AppendSeal(nil, plain, aad)) {
		t.Fatalf("wrong length, or a repeated nonce: %x", sealed)
	}
	fips140.WithoutEnforcement(func() {
		derived := Derive(key, "chacha20")
		aead, _ := chacha20poly1305.New(derived[:])
		if got, err := aead.Open(nil, sealed[:12], sealed[12:], aad); err != nil || !bytes.Equal(got, plain) {
			t.Errorf("by the specification: %q, %v", got, err)
		}
	})
	for i := range sealed {
		altered := bytes.Clone(sealed)
		altered[i]++
		for _, bad := range [][]byte{altered, sealed[:i]} {
			if _, err := c.AppendOpen(nil, bad, aad); !errors.Is(err, ErrSealed) {
				t.Errorf("altered or cut at %d: %v", i, err)
			}
		}
	}
}
