package admin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/httpapi/apierr"
	"outrider/offline/roster"
)

// ErrClockWrong means that the clock is behind a time that is known to have passed, so anything
// issued now might be invalid.
var ErrClockWrong = errors.New("this node's clock is behind a time that an admin has signed; set it, or if it is right run outrider clock confirm, then try again")

// ErrLocked means that an action needs the admin key, but no password was given and the key is
// not unlocked.
var ErrLocked = errors.New("the admin password is needed")

// A Clock gives the date, and reports whether it is known to be wrong.
type Clock interface {
	identity.Clock
	Suspect() bool // reports whether the clock is behind a time that is known to have passed
}

// Deps holds what this package needs from a running node.
type Deps struct {
	Home     *home.Home
	Roster   *roster.Roster
	Clock    Clock
	Elapsed  func() time.Duration // monotonic time since the node started
	Settings config.Config
	Log      *slog.Logger

	Published  func()                          // called when the data directory has new objects for the mesh
	NewSecret  func([]roster.Generation)       // called with each new network secret
	Admit      func()                          // called after certifying, so that rejected peers are tried again
	NameOfNode func(identity.NodeID) string    // returns a node's display name
	NameGiven  func(identity.NodeID) string    // returns the name that an admin gave a node, or ""; may be nil
	Unlocked   func(user identity.UserID) bool // reports whether a user's keys are unlocked
	Pause      time.Duration                   // the short polling interval of Run; 0 means 5 seconds

	// ReinviteOperator is called before an existing member gets a join link. It reports whether they will
	// operate the node that is set up with it, given whether the link grants that. It may be nil.
	ReinviteOperator func(a home.Signer, user identity.UserID, granted bool) (operates bool, err error)

	// DeviceTime is the time by which devices are renewed, and RenewalTime that by which users and
	// nodes are renewed without a password. They may be ahead of Clock.Now, which is their default.
	DeviceTime, RenewalTime func() time.Time
}

// publish stores control objects in the data directory, and signals that they are ready for the mesh.
func (d Deps) publish(objects ...roster.Object) error {
	err := d.Home.Publish(objects...)
	d.Published()
	return err
}

// An Office carries out admin actions on a running node, on command or automatically (see
// [Office.Run]). It is safe for concurrent use.
type Office struct {
	Deps
	Devices   *Devices
	keys      Keys
	certifier *Certifier
	wake      chan struct{} // capacity 1; wakes Run

	rotating sync.Mutex // held while a network secret is generated

	mu       sync.Mutex
	unlocked *home.Signer // the admin key, from UnlockAdmin until LockAdmin
}

var _ Admin = (*Office)(nil)

// New returns an Office.
func New(d Deps) *Office {
	if d.Pause == 0 {
		d.Pause = 5 * time.Second
	}
	o := &Office{Deps: d, Devices: &Devices{Deps: d}, wake: make(chan struct{}, 1)}
	o.keys = Keys{Home: d.Home, Roster: d.Roster, Opened: o.refreshSecret, Now: d.Clock.Now, clock: d.Clock, provisionalTime: d.DeviceTime}
	o.certifier = NewCertifier(CertifierDeps{
		Roster: d.Roster, Network: d.Roster.Root().ID(), Now: d.Clock.Now, RenewalTime: d.RenewalTime, Elapsed: d.Elapsed, Certain: d.Clock.Trusted,
		Publish: func(objects []roster.Object) error { return d.publish(objects...) },
		Here: func() []identity.UserID {
			users, err := d.Home.Accounts.Users()
			if err != nil {
				d.Log.Warn("this node's users cannot be listed", "err", err)
			}
			return users
		},
	})
	return o
}

// Key returns the admin key. It decrypts the key with password, or, if password is empty,
// returns the key that UnlockAdmin has kept in memory.
func (o *Office) Key(ctx context.Context, password []byte) (home.Signer, error) {
	if len(password) > 0 {
		return o.keys.Open(ctx, password)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.unlocked == nil {
		return home.Signer{}, fmt.Errorf("%w: %w", chat.ErrPassword, ErrLocked)
	}
	return *o.unlocked, o.keys.checkNotRemoved(*o.unlocked)
}

// UnlockAdmin keeps the admin key in memory, so that this node confirms enrolments and renews
// certificates with it automatically.
func (o *Office) UnlockAdmin(ctx context.Context, password []byte) error {
	a, err := o.keys.Open(ctx, password)
	if err != nil {
		return Sorted(err)
	}
	o.mu.Lock()
	o.unlocked = &a
	o.mu.Unlock()
	select {
	case o.wake <- struct{}{}:
	default:
	}
	return nil
}

// LockAdmin forgets the admin key.
func (o *Office) LockAdmin(context.Context) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.unlocked = nil
	return nil
}

// Renew runs one round of the work that a node does automatically while its admin key is
// unlocked. It confirms every enrolment (use of a join link) that has no conflict, and renews
// certificates that expire soon or have expired.
func (o *Office) Renew(ctx context.Context, password []byte) (Admitted, error) {
	a, err := o.KeyFor(ctx, password, identity.RoleIssue)
	if err == nil && o.Clock.Suspect() {
		err = ErrClockWrong
	}
	if err != nil {
		return Admitted{}, Sorted(err)
	}
	done, err := o.certifier.Serve(a)
	return Admitted{Users: done.Users, Nodes: done.Nodes}, Sorted(err)
}

// Run confirms enrolments and renews certificates until ctx ends. It checks when the roster
// changes, and periodically. It signs with the admin key while that is unlocked, and otherwise
// with the node's own key.
func (o *Office) Run(ctx context.Context) error {
	for {
		changed := o.Roster.Changed()
		// Check the clock before the round. If the clock becomes trusted during the round, the
		// next round must still follow soon.
		soon := !o.Clock.Trusted()
		soon = o.Devices.renewUnlocked() || soon
		done, err := o.certifyDue(ctx)
		if err != nil {
			o.Log.Warn("cannot confirm or renew certificates", "err", err)
		} else if done != (Done{}) {
			o.Log.Info("certificates issued", "users", done.Users, "nodes", done.Nodes)
		}
		if _, err := o.Key(ctx, nil); err != nil {
			select { // no admin is waiting, so let a burst of roster changes accumulate
			case <-ctx.Done():
			case <-o.wake:
				continue
			case <-time.After(sleep.Aligned(o.Pause)):
			}
		}
		if done != (Done{}) {
			o.Admit()
		}
		interval := 10 * time.Minute
		if soon {
			interval = o.Pause
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-o.wake:
		case <-time.After(sleep.Aligned(interval)):
		}
	}
}

// certifyDue does one round of Run's work.
func (o *Office) certifyDue(ctx context.Context) (Done, error) {
	if o.Clock.Suspect() || !o.Home.IsAdmin() {
		return Done{}, nil
	}
	if a, err := o.KeyFor(ctx, nil, identity.RoleIssue); err == nil {
		if o.Roster.SecretStale() {
			o.refreshSecret(a)
		}
		return o.certifier.Serve(a)
	}
	ahead, err := o.keys.Ahead()
	if err != nil {
		return Done{}, err
	}
	return o.certifier.Renew(o.Home.Key(), ahead)
}

// Endings lists the certificates that expire soon or have expired, and are not being renewed
// automatically.
func (o *Office) Endings(context.Context) (out []Expiry, err error) {
	for _, e := range Endings(o.Roster, o.Clock.Now()) {
		out = append(out, Expiry{Kind: e.Kind, ID: e.ID, Name: e.Name, Ends: e.Ends, Why: string(e.Why)})
	}
	return out, nil
}

// NetworkWarnings returns warning codes about the certificates of all members. It returns nil
// unless this is an admin's node. It is costly: it examines every member and reads from disk.
func (o *Office) NetworkWarnings() (codes []string) {
	if !o.Home.IsAdmin() {
		return nil
	}
	// Right after the start, the roster has not yet learnt the certificates on disk.
	if a, err := o.keys.Ahead(); err == nil && len(a.Renewer) == 0 && len(o.Roster.Renewers()) == 0 {
		codes = append(codes, "renewal_off")
	}
	if len(Troubles(o.Roster, o.Clock.Now())) > 0 {
		codes = append(codes, "members_end")
	}
	return codes
}

// Warnings returns warning codes for certificates of this node and its users that are revoked,
// have expired, or expire within 30 days and have not been renewed.
func (o *Office) Warnings() (codes []string) {
	now := o.Clock.Now()
	soon := now.Add(deviceRenewAhead)
	switch until, ok := o.Roster.OwnUntil(); {
	case o.Roster.KeyRevoked(o.Home.ID().PublicKey()):
		return []string{"node_revoked"}
	case ok && until.Before(now):
		codes = append(codes, "node_expired")
	case ok && until.Before(soon):
		codes = append(codes, "node_ends")
	}
	users, err := o.Home.Accounts.Users()
	if err != nil {
		return codes
	}
	for _, id := range users {
		switch u, ok := o.Roster.User(id); {
		case ok && u.Until.Before(now), o.hostsExpiredReset(id):
			codes = append(codes, "user_expired")
		case ok && u.Until.Before(soon):
			codes = append(codes, "user_ends")
		}
		for _, d := range o.Roster.Devices(id) {
			if d.Chain.Leaf().NotAfter.Before(soon) && !home.IsVisit(d.Chain) {
				codes = append(codes, "device_ends")
			}
		}
	}
	return codes
}

// secretLife is the age at which the network secret is rotated. Gossip encrypts every packet
// with a random nonce, under a key derived from that secret. NIST allows 2^32 such nonces for
// one key (SP 800-38D, 8.3), and 500 idle nodes on one LAN use that many in four months.
const secretLife = 90 * 24 * time.Hour

// refreshSecret rotates the network secret if it is older than secretLife or may be known to a
// revoked party. Rotation needs the admin key, so refreshSecret runs only when that key has
// been decrypted.
func (o *Office) refreshSecret(a home.Signer) {
	if !o.rotating.TryLock() {
		return // another rotation is in progress
	}
	defer o.rotating.Unlock()
	now := o.Clock.Now()
	v, err := identity.ParseVoucher(o.Home.Network().Secrets[0].Voucher)
	if err != nil || o.Clock.Suspect() || now.Sub(v.At) < secretLife && !o.Roster.SecretStale() || a.Cert.Roles&identity.RoleConfig == 0 {
		return // a secret from a join link has no voucher (signed date) until a neighbour supplies one
	}
	// Other nodes must not pass the new secret on before they have received this admin's revocations.
	required := roster.Object{Number: o.Roster.RevokedBy(a.Key.Public())}
	next, err := o.Home.StartGeneration(a, required, nil, o.Roster, now)
	if err != nil {
		o.Log.Warn("the network secret is old and was not replaced", "err", err)
		return
	}
	o.NewSecret([]roster.Generation{next})
}

// Sorted wraps an error of this package in the error class that selects its API response.
func Sorted(err error) error {
	switch {
	case errors.Is(err, ErrLoopback):
		return fmt.Errorf("%w: %w", apierr.ErrLoopback, err)
	case errors.Is(err, ErrTicketTwice), errors.Is(err, ErrClockWrong), errors.Is(err, errLinkExpired):
		return fmt.Errorf("%w: %w", chat.ErrState, err)
	}
	return apierr.FolderError(err)
}
