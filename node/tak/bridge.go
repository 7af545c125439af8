// Package tak connects the TAK bridge to chat. The bridge (package atak) knows nothing of chat.
// This package unlocks the accounts of its clients, converts between the two packages' types, and
// issues and withdraws client certificates.
//
// Start with [NewService], which turns a [Bridge] on and off, and [Routes], its HTTP API.
package tak

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"outrider/atak"
	"outrider/atak/enrol"
	"outrider/atak/feed"
	"outrider/mesh/here"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/base/space"
	"outrider/node/internal/identity/credentials"
	"outrider/node/maps"
	"outrider/offline/policy"
	"outrider/offline/roster"
	"outrider/store/keep"
)

// Deps holds what the bridge needs from the node.
type Deps struct {
	Settings config.Config
	Version  string
	Node     identity.NodeID
	Key      identity.PrivateKey // the node's private key
	Folder   string              // the bridge's directory
	Shelf    *keep.Shelf         // keeps backup copies of important files
	Chat     *users.Service
	Cameras  func(identity.UserID) ([]string, error)
	Unlocks  *Unlocks
	Users    Users
	Roster   Roster
	Policies chat.Policies
	Clear    func(identity.Conversation) bool // whether a policy lets a conversation's content be exported unencrypted
	Hosts    func() []string                  // the names and addresses at which others reach this machine, best first
	Now      func() time.Time
	Log      *slog.Logger
	Listen   func(addr string) (net.Listener, error) // nil means TCP

	// Networks returns this machine's addresses, and addresses (IP:port) that the mesh uses. It may be nil.
	Networks func() (local []here.Addr, mesh []string)
	// Options and Maps supply the device profiles. Both may be nil.
	Options func(identity.UserID) policy.Switches
	Maps    *maps.Folder

	// Expiry refuses unused certificates, and Issued is told of each new one. Both may be nil.
	Expiry *credentials.Expiry
	Issued func(identity.UserID)

	// Changed returns a channel that is closed when the roster or a policy changes, a user logs in, or
	// the clock is set. If it is nil, these are polled.
	Changed func() <-chan struct{}
	// GraceEnds returns the times at which a user's single sign-on may run out. It is required with Changed.
	GraceEnds func(identity.UserID) []time.Time

	// CredentialTime judges certificates and expires stored data, if Now may be provisional. It may be nil.
	CredentialTime func() time.Time
	// PhoneTime is called with the time of a member's TAK client. It may be nil.
	PhoneTime func(identity.UserID, time.Time)
}

func (d Deps) credentialTime() time.Time {
	switch {
	case d.CredentialTime != nil:
		return d.CredentialTime()
	case d.Now != nil:
		return d.Now()
	}
	return time.Now()
}

// Users lists the users whose keys are stored on this node.
type Users interface {
	Users() ([]identity.UserID, error)
	Keystore(identity.UserID) ([]byte, error)
}

// A Roster knows the network's users.
type Roster interface {
	User(identity.UserID) (roster.User, bool)
	Revoked(identity.UserID) bool
}

// Bridge is the TAK bridge as part of a node: it unlocks accounts and manages the issued
// certificates. A nil Bridge means that the bridge is off.
type Bridge struct {
	node  Deps
	ca    *atak.CA
	srv   *atak.Server
	door  *enrol.Door // the listener at which devices enrol with a one-time password
	feeds []*feed.Feed

	invited pendingInvitations
	viewers viewers
	server  serverFeed
	opened  chan struct{} // capacity 1; tells watch that Open has unlocked a user
}

// New returns the bridge, or nil if the settings leave it off or its CA cannot be opened. The CA is
// created at the first start.
func New(d Deps) (*Bridge, error) {
	if !d.Settings.ATAK.Enabled {
		return nil, nil
	}
	b := &Bridge{node: d, feeds: d.feeds(), opened: make(chan struct{}, 1)}
	var err error
	if b.ca, err = openCA(d.Folder, d.Shelf); err != nil { // the rest of the node must still start
		d.Log.Error("the TAK bridge does not start", "err", err)
		return nil, nil
	}
	b.ca.SetClock(d.credentialTime)
	if err := os.MkdirAll(b.clientPath(""), 0o700); err != nil {
		return nil, fmt.Errorf("node: up: TAK clients: %w", err)
	}
	if err := b.sealGateway(); err != nil {
		d.Log.Warn("the TAK gateway's secret stays unencrypted", "err", err)
	}
	stream, https := d.Settings.ATAKAddrs()
	b.srv = atak.New(atak.Config{
		Stream: stream.String(), HTTPS: https.String(), Version: d.Version, ShareWith: d.Settings.ATAK.ShareWith,
		Interval: time.Duration(d.Settings.ATAK.IntervalS) * time.Second, TLS12: d.Settings.ATAK.TLS12,
		Dir: d.Folder, CA: b.ca, Hosts: d.hostsOf(stream.Addr().AsSlice()), Accounts: b, Log: d.Log, Now: d.Now, Listen: d.Listen,
		Room: space.On(d.Folder, d.Settings.FreeFloor()).Ask, Align: sleep.Aligned, Changed: d.Changed,
		ErasureTime: d.credentialTime, SystemTime: time.Now, ClientTime: b.clientTime,
	})
	b.door = &enrol.Door{Addr: d.Settings.ATAKEnrollAddr().String(), CA: b.ca.Certificate(), Losses: b.srv.Losses(), Log: d.Log}
	d.Unlocks.bridge.Store(b)
	return b, nil
}

// clientTime passes on the time of a client, unless it is a guest's.
func (b *Bridge) clientTime(of atak.PersonID, now time.Time) {
	user, err := identity.ParseUserID(string(of))
	if err == nil && b.node.PhoneTime != nil && !b.isGuest(user) {
		b.node.PhoneTime(user, now)
	}
}

// openCA opens the bridge's CA. The node keeps backup copies of its files.
func openCA(dir string, shelf *keep.Shelf) (*atak.CA, error) {
	files, _ := filepath.Glob(filepath.Join(dir, "ca.*"))
	for _, path := range files {
		path = strings.TrimSuffix(path, keep.Ext)
		if _, _, err := keep.Read(path, nil, shelf); err != nil {
			return nil, err
		}
	}
	ca, err := atak.OpenCA(dir)
	if err != nil || len(files) > 0 {
		return ca, err
	}
	for _, name := range []string{"ca.crt", "ca.key"} {
		err = errors.Join(err, keep.Witness(filepath.Join(dir, name)))
	}
	return ca, err
}

// hostsOf lists the addresses under which clients reach a listener.
func (d Deps) hostsOf(ip net.IP) []string {
	if !ip.IsUnspecified() {
		return []string{ip.String()}
	}
	return append([]string{"127.0.0.1", "localhost"}, d.Hosts()...)
}

// Run serves until ctx ends. A failure of the bridge does not stop the node: Run retries with
// exponential backoff.
func (b *Bridge) Run(ctx context.Context) error {
	if b == nil {
		return nil
	}
	var workers sync.WaitGroup
	defer workers.Wait()
	defer b.door.Close()
	workers.Go(func() { b.watch(ctx, b.dropRefused) })
	workers.Go(func() { b.runFeeds(ctx) })
	for pause := time.Second; ; pause = min(2*pause, time.Minute) {
		err := b.srv.Run(ctx)
		if ctx.Err() != nil {
			return nil
		}
		b.node.Log.Error("the TAK bridge has failed; retrying", "err", config.PortHint(err))
		if !sleep.For(ctx, pause) {
			return nil
		}
	}
}

// Update notifies a user's clients of a new or changed message.
func (b *Bridge) Update(user identity.UserID, m chat.Message) {
	if b != nil && !b.hides(m) {
		b.srv.Update(atak.PersonID(user.String()), b.withSymbol(user, m))
	}
}

// Stats returns the bridge's counters.
func (b *Bridge) Stats() atak.Stats {
	if b == nil {
		return atak.Stats{}
	}
	return b.srv.Stats()
}

// Losses returns the counts of events that the bridge has refused or dropped.
func (b *Bridge) Losses() (out []wire.HealthLoss) {
	if b == nil {
		return nil
	}
	for _, l := range b.srv.Losses().All() {
		out = append(out, wire.HealthLoss{Kind: string(l.Kind), Reason: string(l.Reason), Count: l.Count})
	}
	return out
}

// clientPath returns the path of the file with the user's keys, encrypted with the secret of the
// certificate that has this serial number.
func (b *Bridge) clientPath(serial string) string {
	return filepath.Join(b.node.Folder, "clients", serial)
}

// Open unlocks the user for whom a certificate was issued. It implements atak.Accounts.
func (b *Bridge) Open(ctx context.Context, c atak.Credential) (atak.User, error) {
	user, err := identity.ParseUserID(string(c.User))
	if err != nil {
		return nil, atak.ErrRefused
	}
	if err := b.permitted(user); err != nil {
		return nil, err
	}
	raw, err := os.ReadFile(b.clientPath(c.Serial))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, atak.ErrRefused
	}
	if err != nil {
		return nil, fmt.Errorf("TAK client: %w", err)
	}
	if len(raw) < len(user) || identity.UserID(raw[:len(user)]) != user {
		return nil, atak.ErrRefused
	}
	keys, err := chat.UnwrapKeys(user, c.Secret, raw[len(user):])
	if err != nil {
		return nil, atak.ErrRefused
	}
	if !b.use(c.Serial) {
		return nil, atak.ErrRefused
	}
	keks, err := home.Inherit(b.clientPath(c.Serial), c.Secret)
	if err != nil {
		return nil, err
	}
	keks = append([][32]byte{keys.KEK}, keks...)
	keys.KEK = keks[len(keks)-1]
	s, err := b.node.Unlocks.acquire(user, func() (*users.Session, error) { return b.node.Chat.UnlockKeys(ctx, user, keys) })
	switch {
	case errors.Is(err, errBarred):
		return nil, fmt.Errorf("TAK client: %w", err)
	case err != nil:
		return nil, fmt.Errorf("TAK client: the user's keys do not open, enrol the client again: %w", err)
	}
	if !b.inGoodStanding(user) { // a revoked device is detected only once its keys are unlocked
		b.node.Unlocks.release(user)
		return nil, atak.ErrRefused
	}
	select {
	case b.opened <- struct{}{}:
	default:
	}
	b.viewers.add(user, c)
	if err := home.Introduce(b.clientPath(c.Serial), c.Secret); err != nil {
		b.node.Log.Warn("a TAK client has to be enrolled again when its user takes a new password", "err", err)
	}
	u := &account{bridge: b, id: user, session: s}
	for _, kek := range keks {
		u.spoolKeys = append(u.spoolKeys, identity.Derive(kek, identity.LabelKeystoreVault, []byte("atak spool")))
	}
	return u, nil
}

// Drop closes the connections of a user's clients. They unlock the user's keys again when they
// reconnect.
func (b *Bridge) Drop(user identity.UserID) {
	if b != nil {
		b.srv.Drop(atak.PersonID(user.String()))
	}
}

// permitted returns an error unless the bridge may act for a user now.
func (b *Bridge) permitted(user identity.UserID) error {
	hosted, err := b.node.Users.Users()
	if err != nil {
		return err
	}
	if !b.inGoodStanding(user) || !slices.Contains(hosted, user) {
		return atak.ErrRefused
	}
	return b.allowed(user)
}

// inGoodStanding reports whether a user is in the roster and is not frozen, revoked or an
// expired guest.
func (b *Bridge) inGoodStanding(user identity.UserID) bool {
	u, ok := b.node.Roster.User(user)
	expiredGuest := u.Ended && u.Roles&identity.RoleGuest != 0 // only guests are refused: a member's expired certificate will be renewed
	return ok && !u.Frozen && !expiredGuest && !b.node.Roster.Revoked(user)
}
