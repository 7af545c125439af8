// Package warden implements admin authentication. Every use of the admin key goes
// through Unlock, from the admin page or a command, with the node running or not.
// Unlock checks two-factor authentication (2FA) and has the action written to the
// audit log.
//
// Invariants:
//
//   - 2FA protects access to the key, not its file. Anyone who can write the data directory
//     and knows the password needs no code.
//   - A code is valid once. A command that makes several requests names its run, and the
//     code holds for that run.
//   - No state of the node's clock keeps the owner out: two codes in a row set the
//     clock offset, and a backup code needs no clock.
//   - An audit log failure stops no action: a revocation must not wait for a
//     full disk.
//   - What is written here is encrypted under the node's key.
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

// StandIn is what the admin page sends where a call takes the admin password. It
// opens nothing without a Pass.
const StandIn = "session"

// ErrTypePassword means that an act needs the password itself, not a session.
var ErrTypePassword = errors.New("this needs the admin password to be typed again")

// Typed refuses the stand-in, for whoever seals something under the password.
func Typed(password []byte) error {
	if string(password) == StandIn {
		return ErrTypePassword
	}
	return nil
}

// A Warden guards the admin key of one folder.
type Warden struct {
	home *home.Home
	now  func() time.Time
}

// Of returns the warden of a folder.
func Of(h *home.Home) Warden { return Warden{h, time.Now} }

// At returns the same warden with another clock.
func (w Warden) At(now func() time.Time) Warden { return Warden{w.home, now} }

// The ways by which somebody comes.
const (
	ViaPage    = "page"
	ViaCommand = "command"
)

// A Caller is who asks for the key. It travels in the context.
type Caller struct {
	// Code gives the second factor. It is asked only when one is needed; nil: there is none.
	Code func() string
	// Run is a random name of the command that asks; empty: the code is for this once.
	Run string
	// Pass is the session that asks. An empty one is filled by the password.
	Pass *Pass
	// Act says what the key is opened for, to be written down when it is; nil: the
	// caller writes the record, with the outcome.
	Act func() Entry
	// Opened is told that the key was opened; nil: nobody is.
	Opened func()
}

func (c Caller) tell() {
	if c.Opened != nil {
		c.Opened()
	}
}

type callerKey struct{}

// With returns a context for a caller's acts.
func (c Caller) With(ctx context.Context) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf returns who asks. Somebody who did not say is written down as such.
func CallerOf(ctx context.Context) Caller {
	if c, ok := ctx.Value(callerKey{}).(Caller); ok {
		return c
	}
	return Caller{Act: func() Entry { return Entry{Via: ViaCommand, Act: "key"} }}
}

// A Pass holds what the password has opened, for as long as a session lasts.
type Pass struct {
	mu     sync.Mutex
	of     [32]byte // hash of the sealed keys
	opened []byte
	wiped  bool
}

// Wipe overwrites the keys. The pass opens nothing from then on.
func (p *Pass) Wipe() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.opened)
	p.opened, p.wiped = nil, true
}

func (p *Pass) begun() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.opened != nil || p.wiped
}

func (p *Pass) fill(sealed, opened []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.wiped {
		clear(p.opened)
		p.of, p.opened = sha256.Sum256(sealed), bytes.Clone(opened)
	}
}

// open returns a copy of the keys, unless others lie in the folder by now.
func (p *Pass) open(sealed []byte) ([]byte, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.opened == nil || p.of != sha256.Sum256(sealed) {
		clear(p.opened)
		p.of = [32]byte{}
		return nil, false
	}
	return bytes.Clone(p.opened), true
}

// Unlock is kdf.Unlock for the admin's keys. The caller overwrites what it returns.
func (w Warden) Unlock(ctx context.Context, password, sealed, aad []byte) (opened []byte, err error) {
	if stored, ok := ctx.Value(tokenContext{}).(func() ([]byte, error)); ok {
		return unlockByToken(ctx, stored, password, sealed, aad)
	}
	c := CallerOf(ctx)
	if c.Pass != nil && c.Pass.begun() && Typed(password) != nil {
		if opened, ok := c.Pass.open(sealed); ok {
			c.tell()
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
		_ = w.Note(e) // see the rules above
	}
	if err != nil {
		clear(opened)
		return nil, err
	}
	if c.Pass != nil {
		c.Pass.fill(sealed, opened)
	}
	c.tell()
	return opened, nil
}

// Resealed tells the caller's session of keys that the caller has just sealed anew. It goes on
// with those, and holds nothing that was taken out of them.
func Resealed(ctx context.Context, sealed, opened []byte) {
	if p := CallerOf(ctx).Pass; p != nil {
		p.fill(sealed, opened)
	}
}

// Refusal names what Unlock has said to a guess; judged is false where it was none.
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
	Pending []byte  `cbor:"2,keyasint,omitempty"` // secret of a factor that no code has confirmed yet
	Tokens  []Token `cbor:"3,keyasint,omitempty"`
}

// changing is held from reading the state to writing it. One process has a folder.
var changing sync.Mutex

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

// change writes what f makes of the state, unless f fails.
func (w Warden) change(f func(*state) error) error {
	changing.Lock()
	defer changing.Unlock()
	s, err := w.read()
	if err == nil {
		err = f(&s)
	}
	if err != nil {
		return err
	}
	return w.write(s)
}

// Forget ends the second factor and the tokens, of an admin whose key is replaced by the
// network's sheet. The record stays.
func (w Warden) Forget() error {
	changing.Lock()
	defer changing.Unlock()
	return keep.Remove(w.home.Place(stateFile))
}

// look is read for whoever changes nothing; keep.Read may mend the file.
func (w Warden) look() (state, error) {
	changing.Lock()
	defer changing.Unlock()
	return w.read()
}
