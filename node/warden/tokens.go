package warden

import (
	"crypto/rand"
	"errors"
	"slices"
	"strings"

	"outrider/mesh/identity"
)

// MaxTokens is how many tokens there may be.
const MaxTokens = 32

// TokenPrefix begins every token, so that it is told from a user's and found where it has leaked.
const TokenPrefix = "outrider_read_"

// What is said about tokens.
var (
	ErrNoToken    = errors.New("there is no token of that label")
	ErrTokenLabel = errors.New("a token of that label exists")
	ErrTokens     = errors.New("there are 32 tokens; revoke one first")
)

// A Token lets a program read the state of the network. It opens no key.
type Token struct {
	Label string   `cbor:"1,keyasint"`
	Hash  [32]byte `cbor:"2,keyasint"`
	Made  int64    `cbor:"3,keyasint"`
	By    []byte   `cbor:"4,keyasint"` // certificate of the admin with whom it falls
}

// NewToken makes a token, which is told this once.
func (w Warden) NewToken(label string, by identity.Certificate) (string, error) {
	secret := TokenPrefix + strings.ToLower(rand.Text())
	return secret, w.change(func(s *state) error {
		switch {
		case slices.ContainsFunc(s.Tokens, func(t Token) bool { return t.Label == label }):
			return ErrTokenLabel
		case len(s.Tokens) >= MaxTokens:
			return ErrTokens
		}
		s.Tokens = append(s.Tokens, Token{Label: label, Hash: hashOf(secret), Made: w.now().Unix(), By: by.Raw()})
		return nil
	})
}

// Tokens lists them, the oldest first.
func (w Warden) Tokens() ([]Token, error) {
	s, err := w.look()
	return s.Tokens, err
}

// Token returns the token of a secret.
func (w Warden) Token(secret string) (Token, bool) {
	list, _ := w.Tokens() // none, if they cannot be read
	if at := slices.IndexFunc(list, func(t Token) bool { return t.Hash == hashOf(secret) }); at >= 0 {
		return list[at], true
	}
	return Token{}, false
}

// RevokeToken ends a token.
func (w Warden) RevokeToken(label string) error {
	return w.change(func(s *state) error {
		at := slices.IndexFunc(s.Tokens, func(t Token) bool { return t.Label == label })
		if at < 0 {
			return ErrNoToken
		}
		s.Tokens = slices.Delete(s.Tokens, at, at+1)
		return nil
	})
}
