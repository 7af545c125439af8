// Package warden implements admin authentication: the password check, two-factor authentication
// (2FA), API tokens and the audit log.
//
// Start with [Warden.Unlock]. Every use of the admin key goes through it, from the admin page
// or a command, with the node running or not. It checks 2FA and has the action written to the
// audit log. A [Caller] in the context supplies the code and describes the action.
//
// Invariants:
//
//   - 2FA protects access to the key, not its file. Anyone who can write the data directory and
//     knows the password needs no code.
//   - A code is valid once. A command that makes several requests sends the same random ID
//     (Caller.Run) with each, and one code authorises them all.
//   - A wrong node clock never locks the admin out: two consecutive codes set the clock offset,
//     and a backup code needs no clock.
//   - An audit log failure stops no action: a revocation must not wait for a full disk.
//   - Everything that this package stores is encrypted under the node's key.
package warden

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/home"
	"outrider/store/keep"
)

// StandIn is the placeholder that the admin page sends in place of the admin password. It
// decrypts nothing without a Pass or a token.
const StandIn = "session"

// ErrTypePassword means that an action needs the password itself, not an admin session.
var ErrTypePassword = errors.New("this needs the admin password to be typed again")

// Typed returns ErrTypePassword if password is StandIn. Call it before encrypting anything
// under the password.
func Typed(password []byte) error {
	if string(password) == StandIn {
		return ErrTypePassword
	}
	return nil
}

// A Warden controls access to the admin key of one data directory.
type Warden struct {
	home *home.Home
	now  func() time.Time
}

// Of returns the Warden of a data directory.
func Of(h *home.Home) Warden { return Warden{h, time.Now} }

// At returns a copy of w that reads the time from the given function.
func (w Warden) At(now func() time.Time) Warden { return Warden{w.home, now} }

// The values of Entry.Via, which say where an action came from.
const (
	ViaPage    = "page"
	ViaCommand = "command"
)

// A Caller describes who requests the admin key. It is passed in the context.
type Caller struct {
	// Code returns the 2FA code. It is called only if one is needed, and is nil if the caller
	// has none.
	Code func() string
	// Run is a random id of the running command. If it is empty, the code authorises this
	// request only.
	Run string
	// Pass is the caller's admin session, if any. If it is empty, Unlock stores the keys in it
	// once the password has proved right.
	Pass *Pass
	// Act returns the audit log entry that Unlock writes. If it is nil, the caller writes the
	// entry itself, with the action's outcome.
	Act func() Entry
	// Opened is called when the key has been decrypted. It may be nil.
	Opened func()
}

func (c Caller) notifyOpened() {
	if c.Opened != nil {
		c.Opened()
	}
}

type callerKey struct{}

// With returns a context that carries c.
func (c Caller) With(ctx context.Context) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf returns the Caller in ctx. Without one, it returns a Caller whose actions are logged
// as an unspecified use of the key by a command.
func CallerOf(ctx context.Context) Caller {
	if c, ok := ctx.Value(callerKey{}).(Caller); ok {
		return c
	}
	return Caller{Act: func() Entry { return Entry{Via: ViaCommand, Act: "key"} }}
}

// A Pass caches the decrypted admin keys for the duration of an admin session.
type Pass struct {
	mu         sync.Mutex
	sealedHash [32]byte // hash of the encrypted keys, to detect a change of the key file
	opened     []byte   // the decrypted keys
	wiped      bool
}

// Wipe overwrites the cached keys. The Pass cannot be used afterwards.
func (p *Pass) Wipe() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.opened)
	p.opened, p.wiped = nil, true
}

// started reports whether the Pass has ever been filled or wiped.
func (p *Pass) started() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.opened != nil || p.wiped
}

func (p *Pass) fill(sealed, opened []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.wiped {
		clear(p.opened)
		p.sealedHash, p.opened = sha256.Sum256(sealed), bytes.Clone(opened)
	}
}

// open returns a copy of the cached keys, unless the key file has changed since they were cached.
func (p *Pass) open(sealed []byte) ([]byte, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.opened == nil || p.sealedHash != sha256.Sum256(sealed) {
		clear(p.opened)
		p.sealedHash = [32]byte{}
		return nil, false
	}
	return bytes.Clone(p.opened), true
}

// Unlock decrypts the admin's keys like kdf.Unlock, and also checks 2FA and writes the audit
// log. With a token or a Pass in ctx, password may be StandIn. The caller must overwrite the
// result after use.
func (w Warden) Unlock(ctx context.Context, password, sealed, aad []byte) (opened []byte, err error) {
	if stored, ok := ctx.Value(tokenContext{}).(func() ([]byte, error)); ok {
		return unlockByToken(ctx, stored, password, sealed, aad)
	}
	c := CallerOf(ctx)
	if c.Pass != nil && c.Pass.started() && Typed(password) != nil {
		if opened, ok := c.Pass.open(sealed); ok {
			c.notifyOpened()
			return opened, nil
		}
		return nil, ErrTypePassword
	}
	if opened, err = kdf.Unlock(ctx, password, sealed, aad); err == nil {
		err = w.checkSecond(c)
	}
	if outcome, judged := Refusal(err); c.Act != nil && judged {
		e := c.Act()
		e.Refused = outcome
		_ = w.Note(e) // a failure of the audit log stops no action
	}
	if err != nil {
		clear(opened)
		return nil, err
	}
	if c.Pass != nil {
		c.Pass.fill(sealed, opened)
	}
	c.notifyOpened()
	return opened, nil
}

// Resealed updates the caller's session after the caller has re-encrypted the keys. The session
// stays valid, and no longer holds any key that was removed from the file.
func Resealed(ctx context.Context, sealed, opened []byte) {
	if p := CallerOf(ctx).Pass; p != nil {
		p.fill(sealed, opened)
	}
}

// Refusal returns the audit log's code for a result of Unlock; the code is empty for success.
// The second result is false if err says nothing about whether the password or 2FA code was
// right.
func Refusal(err error) (code string, judged bool) {
	switch {
	case err == nil:
		return "", true
	case errors.Is(err, kdf.ErrPassword):
		return "bad_password", true
	case errors.Is(err, ErrSecond):
		return "bad_second", true
	case errors.Is(err, ErrPaperOnly):
		return "paper_only", true
	}
	return "", false
}

// stateFile holds the second factor and the tokens.
const stateFile = "admin/warden"

type state struct {
	Second  *factor `cbor:"1,keyasint,omitempty"`
	Pending []byte  `cbor:"2,keyasint,omitempty"` // the TOTP secret of a 2FA setup that is not confirmed yet
	Tokens  []Token `cbor:"3,keyasint,omitempty"`
}

// stateMu is held from reading the state until writing it. Only one process uses a data
// directory at a time.
var stateMu sync.Mutex

func (w Warden) key(l identity.Label) [32]byte { return identity.Derive(w.home.Key().Seed(), l) }

func (w Warden) read() (s state, err error) {
	open := func(raw []byte) ([]byte, error) {
		return identity.Open(w.key(identity.LabelAdminWarden), raw, identity.LabelAdminWarden.Prefix())
	}
	raw, _, err := keep.Read(w.home.Place(stateFile), func(raw []byte) error { _, err := open(raw); return err }, w.home.Shelf())
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err == nil {
		raw, err = open(raw)
	}
	if err == nil {
		err = identity.UnmarshalOpen(raw, &s)
	}
	if err != nil {
		return s, fmt.Errorf("cannot read the admin's 2FA settings: %v; deleting %s and its copy turns 2FA off and revokes all tokens", err, w.home.Path(stateFile))
	}
	return s, nil
}

func (w Warden) write(s state) error {
	plain, err := identity.Marshal(s)
	if err != nil {
		return err
	}
	defer clear(plain)
	return w.home.Keep(stateFile, identity.Seal(w.key(identity.LabelAdminWarden), plain, identity.LabelAdminWarden.Prefix()))
}

// change applies f to the state and stores the result, unless f fails.
func (w Warden) change(f func(*state) error) error {
	stateMu.Lock()
	defer stateMu.Unlock()
	s, err := w.read()
	if err == nil {
		err = f(&s)
	}
	if err != nil {
		return err
	}
	return w.write(s)
}

// Forget deletes the second factor and the tokens, when the admin key is replaced by means of
// the network's recovery phrase. The audit log stays.
func (w Warden) Forget() error {
	stateMu.Lock()
	defer stateMu.Unlock()
	return keep.Remove(w.home.Place(stateFile))
}

// snapshot reads the state for a caller that changes nothing. It takes the lock because
// keep.Read may repair the file.
func (w Warden) snapshot() (state, error) {
	stateMu.Lock()
	defer stateMu.Unlock()
	return w.read()
}
