package linking

import (
	"crypto/sha512"
	"encoding/hex"

	"filippo.io/edwards25519"

	"outrider/mesh/identity"
)

const shareSize = 32

// The points M and N of SPAKE2 for edwards25519 (RFC 9382).
var (
	maskOfNew = mustPoint("d048032c6ea0b6d697ddc2e86bda85a33adac920f1bf18e1b0c6d166a5cecdaf")
	maskOfOld = mustPoint("d3bfb518f44f3430f29d0c92af503865a1ed3281dc69b35dd868ba85f886c4ab")
)

func mustPoint(text string) *edwards25519.Point {
	raw, _ := hex.DecodeString(text) // SetBytes rejects what this would
	p, err := new(edwards25519.Point).SetBytes(raw)
	if err != nil {
		panic(err)
	}
	return p
}

// A spake is one node's side of a SPAKE2 exchange. The two nodes prove to each other that they
// were given the same password. One that was not learns only that its single guess was wrong.
type spake struct {
	isNew            bool // this is the new node
	secret, password *edwards25519.Scalar
	share            []byte // for the other node
}

// newSpake begins an exchange. seed must be secret, and serve only one share of the other node.
func newSpake(isNew bool, c code, password []byte, seed [32]byte) spake {
	s := spake{isNew: isNew, secret: scalarOf(seed), password: scalarOf(identity.Hash(label, []byte("password"), []byte(c), password))}
	share := new(edwards25519.Point).ScalarBaseMult(s.secret)
	s.share = share.Add(share, s.mask(isNew)).Bytes()
	return s
}

func scalarOf(seed [32]byte) *edwards25519.Scalar {
	wide := sha512.Sum512(seed[:])
	s, _ := edwards25519.NewScalar().SetUniformBytes(wide[:]) // the length is right
	return s
}

func (s spake) mask(ofNew bool) *edwards25519.Point {
	if ofNew {
		return new(edwards25519.Point).ScalarMult(s.password, maskOfNew)
	}
	return new(edwards25519.Point).ScalarMult(s.password, maskOfOld)
}

// proofs returns the key confirmations of both nodes, bound to an HPKE session. ok is false if
// the other node's share is not a point.
func (s spake) proofs(other []byte, session [32]byte) (ofNew, ofOld [32]byte, ok bool) {
	shared, err := new(edwards25519.Point).SetBytes(other)
	if err != nil {
		return ofNew, ofOld, false
	}
	shared.Subtract(shared, s.mask(!s.isNew))
	shared.MultByCofactor(shared)
	shared.ScalarMult(s.secret, shared)
	first, second := s.share, other
	if !s.isNew {
		first, second = second, first
	}
	key := identity.Hash(label, []byte("transcript"), session[:], first, second, shared.Bytes(), s.password.Bytes())
	return identity.Derive(key, label, []byte("new node")), identity.Derive(key, label, []byte("old node")), true
}
