package warden

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
)

// MaxTokens is the most tokens that can exist at once.
const MaxTokens = 32

// TokenPrefix begins every read-only token. It distinguishes them from users' tokens, and makes
// a leaked one easy to search for.
const TokenPrefix = "outrider_read_"

// ScopedTokenPrefix begins every token that can write.
const ScopedTokenPrefix = "outrider_admin_"

// ViaToken marks the actions of a token in the audit log.
const ViaToken = "token"

// Errors of token management.
var (
	ErrNoToken    = errors.New("there is no token of that label")
	ErrTokenLabel = errors.New("a token of that label exists")
	ErrTokens     = errors.New("there are 32 tokens; revoke one first")
)

// A Token is the stored record of an API token, with which a program reads the state of the
// network. Only a token with a Scope can also use the admin key.
type Token struct {
	Label string   `cbor:"1,keyasint"`
	Hash  [32]byte `cbor:"2,keyasint"` // hash of the token's secret
	Made  int64    `cbor:"3,keyasint"` // creation time, in Unix seconds
	By    []byte   `cbor:"4,keyasint"` // certificate of the issuing admin, whose removal ends the token

	Scope string `cbor:"5,keyasint,omitempty"` // the actions that the token may take with the admin key; "" if it is read-only
	// Password is the admin password, encrypted under the token. A copy of the keys would be
	// worse: it would outlive a password change, and retain keys that are later removed from
	// the key file.
	Password []byte `cbor:"6,keyasint,omitempty"`
}

// NewToken creates a read-only token and returns its secret, which cannot be retrieved later.
func (w Warden) NewToken(label string, by identity.Certificate) (string, error) {
	secret := TokenPrefix + strings.ToLower(rand.Text())
	return secret, w.addToken(secret, Token{Label: label, By: by.Raw()})
}

// NewScopedToken creates a token that replaces the admin password and 2FA for actions in its
// scope. The caller must have verified the password.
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

// With returns a context in which Unlock accepts the token. The caller must have checked the
// token's scope.
func (t Token) With(ctx context.Context, secret string) context.Context {
	return context.WithValue(ctx, tokenContext{}, func() ([]byte, error) { return identity.Open(tokenKey(secret), t.Password, []byte(t.Scope)) })
}

// unlockByToken decrypts the admin keys with the password stored in a token. The password that
// the caller gave must be the placeholder StandIn, so that a token cannot be used to guess the
// real one.
func unlockByToken(ctx context.Context, stored func() ([]byte, error), given, sealed, aad []byte) ([]byte, error) {
	password, err := stored()
	defer clear(password)
	if err != nil || string(given) != StandIn {
		return nil, kdf.ErrPassword
	}
	opened, err := kdf.Unlock(ctx, password, sealed, aad)
	if err == nil {
		CallerOf(ctx).notifyOpened()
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

// Tokens lists the tokens, oldest first.
func (w Warden) Tokens() ([]Token, error) {
	s, err := w.snapshot()
	return s.Tokens, err
}

// Token returns the token that has the given secret.
func (w Warden) Token(secret string) (Token, bool) {
	list, _ := w.Tokens() // none, if they cannot be read
	if at := slices.IndexFunc(list, func(t Token) bool { return t.Hash == hashOf(secret) }); at >= 0 {
		return list[at], true
	}
	return Token{}, false
}

// RevokeToken deletes the token with the given label.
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

// ID identifies a token without revealing it. Unlike a label, it is never used again.
func (t Token) ID() string { return hex.EncodeToString(t.Hash[:16]) }

// RevokeTokens deletes the tokens for which selected returns true.
func (w Warden) RevokeTokens(selected func(Token) bool) error {
	return w.change(func(s *state) error {
		s.Tokens = slices.DeleteFunc(s.Tokens, selected)
		return nil
	})
}
