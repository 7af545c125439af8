package warden

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
)

// MaxTokens is how many tokens there may be.
const MaxTokens = 32

// TokenPrefix begins every read-only token, so that it is told from a user's and found where it has leaked.
const TokenPrefix = "outrider_read_"

// ScopedTokenPrefix begins every token that can write.
const ScopedTokenPrefix = "outrider_admin_"

// ViaToken marks the actions of a token in the audit log.
const ViaToken = "token"

// What is said about tokens.
var (
	ErrNoToken    = errors.New("there is no token of that label")
	ErrTokenLabel = errors.New("a token of that label exists")
	ErrTokens     = errors.New("there are 32 tokens; revoke one first")
)

// A Token lets a program read the state of the network. Only one with a scope opens the admin key.
type Token struct {
	Label string   `cbor:"1,keyasint"`
	Hash  [32]byte `cbor:"2,keyasint"`
	Made  int64    `cbor:"3,keyasint"`
	By    []byte   `cbor:"4,keyasint"` // certificate of the admin with whom it falls

	Scope string `cbor:"5,keyasint,omitempty"`
	// Password is the admin's, encrypted under the token. A copy of the keys would outlive
	// a password change, and keep what is later removed from the key file.
	Password []byte `cbor:"6,keyasint,omitempty"`
}

// NewToken makes a token, which is told this once.
func (w Warden) NewToken(label string, by identity.Certificate) (string, error) {
	secret := TokenPrefix + strings.ToLower(rand.Text())
	return secret, w.addToken(secret, Token{Label: label, By: by.Raw()})
}

// NewScopedToken makes a token that stands in for the password, which the caller has checked, and for 2FA.
func (w Warden) NewScopedToken(label, scope string, password []byte, by identity.Certificate) (string, error) {
	if err := Typed(password); err != nil {
		return "", err
	}
	secret := ScopedTokenPrefix + strings.ToLower(rand.Text()+rand.Text())
	return secret, w.addToken(secret, Token{Label: label, By: by.Raw(), Scope: scope, Password: identity.Seal(tokenKey(secret), password, []byte(scope))})
}

func tokenKey(secret string) [32]byte {
	return identity.Hash(identity.LabelAdminWarden, []byte("token key"), []byte(secret))
}

type tokenContext struct{}

// With returns a context in which the token opens the admin key. The caller has checked the scope.
func (t Token) With(ctx context.Context, secret string) context.Context {
	return context.WithValue(ctx, tokenContext{}, func() ([]byte, error) { return identity.Open(tokenKey(secret), t.Password, []byte(t.Scope)) })
}

// unlockByToken takes only the stand-in, so that a token is no means to guess the password.
func unlockByToken(ctx context.Context, stored func() ([]byte, error), given, sealed, aad []byte) ([]byte, error) {
	password, err := stored()
	defer clear(password)
	if err != nil || string(given) != StandIn {
		return nil, kdf.ErrPassword
	}
	opened, err := kdf.Unlock(ctx, password, sealed, aad)
	if err == nil {
		CallerOf(ctx).tell()
	}
	return opened, err
}

func (w Warden) addToken(secret string, token Token) error {
	token.Hash, token.Made = hashOf(secret), w.now().Unix()
	return w.change(func(s *state) error {
		switch {
		case slices.ContainsFunc(s.Tokens, func(t Token) bool { return t.Label == token.Label }):
			return ErrTokenLabel
		case len(s.Tokens) >= MaxTokens:
			return ErrTokens
		}
		s.Tokens = append(s.Tokens, token)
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
