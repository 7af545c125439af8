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
	"outrider/node/internal/apierr"
	"outrider/offline/roster"
)

// ErrClockWrong means that the clock stands below what is certain: what it
// would issue might be void.
var ErrClockWrong = errors.New("this node's clock is behind a time that an admin has signed; set it, or if it is right run outrider clock confirm, then try again")

// ErrLocked means that a decision needs the admin key, and neither its
// password was given nor was it unlocked.
var ErrLocked = errors.New("the admin password is needed")

// A Clock tells the date, and whether it can be right.
type Clock interface {
	identity.Clock
	Suspect() bool // below a time that is certain
}

// Deps is what the parts of this package need of a running node.
type Deps struct {
	Home     *home.Home
	Roster   *roster.Roster
	Clock    Clock
	Elapsed  func() time.Duration // of this run, whatever the clock shows
	Settings config.Config
	Log      *slog.Logger

	Published  func()                          // the folder has something for the mesh
	NewSecret  func([]roster.Generation)       // a network secret was made
	Admit      func()                          // who was turned away a moment ago may be admitted now
	NameOfNode func(identity.NodeID) string    // as people know it
	NameGiven  func(identity.NodeID) string    // by an admin, or empty; may be nil
	Unlocked   func(user identity.UserID) bool // a user's keys are open
	Pause      time.Duration                   // between two looks for work; 0: 5 seconds
}

// publish notes control objects in the folder and has them brought into the mesh.
func (d Deps) publish(objects ...roster.Object) error {
	err := d.Home.Publish(objects...)
	d.Published()
	return err
}

// An Office is where a running node with an admin's key decides: by command, or by
// itself. It is safe for concurrent use.
type Office struct {
	Deps
	Devices   *Devices
	keys      Keys
	certifier *Certifier
	wake      chan struct{} // 1 deep: look for work now

	secrets sync.Mutex // held while a network secret is made

	mu       sync.Mutex
	unlocked *home.Signer // while the operator keeps the key open
}

var _ Admin = (*Office)(nil)

// New returns an Office.
func New(d Deps) *Office {
	if d.Pause == 0 {
		d.Pause = 5 * time.Second
	}
	o := &Office{Deps: d, Devices: &Devices{Deps: d}, wake: make(chan struct{}, 1)}
	o.keys = Keys{Home: d.Home, Roster: d.Roster, Opened: o.refreshSecret}
	o.certifier = NewCertifier(CertifierDeps{
		Roster: d.Roster, Network: d.Roster.Root().ID(), Now: d.Clock.Now, Elapsed: d.Elapsed, Certain: d.Clock.Trusted,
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

// Key returns the admin key: unlocked with the password, or as it was left
// unlocked.
func (o *Office) Key(ctx context.Context, password []byte) (home.Signer, error) {
	if len(password) > 0 {
		return o.keys.Open(ctx, password)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.unlocked == nil {
		return home.Signer{}, fmt.Errorf("%w: %w", chat.ErrPassword, ErrLocked)
	}
	return *o.unlocked, o.keys.standing(*o.unlocked)
}

// UnlockAdmin keeps the admin key in memory, so that this node confirms and renews
// by itself.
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

// Renew does once what an unlocked node does by itself: it confirms every enrolment
// without conflict and renews what ends soon or has ended.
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

// Run confirms enrolments and renews certificates until ctx ends, when the roster
// changes, and now and then: with the admin key while that is open, else with
// the node's own.
func (o *Office) Run(ctx context.Context) error {
	for {
		changed := o.Roster.Changed()
		// Asked before the work: what becomes true meanwhile must not wait long.
		soon := !o.Clock.Trusted()
		soon = o.Devices.renewOpen() || soon
		done, err := o.decide(ctx)
		if err != nil {
			o.Log.Warn("cannot confirm or renew certificates", "err", err)
		} else if done != (Done{}) {
			o.Log.Info("certificates issued", "users", done.Users, "nodes", done.Nodes)
		}
		if _, err := o.Key(ctx, nil); err != nil {
			select { // nobody waits for it, and a thousand changes come at once
			case <-ctx.Done():
			case <-o.wake:
				continue
			case <-time.After(o.Pause):
			}
		}
		if done != (Done{}) {
			o.Admit()
		}
		look := 10 * time.Minute
		if soon {
			look = o.Pause
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-o.wake:
		case <-time.After(look):
		}
	}
}

func (o *Office) decide(ctx context.Context) (Done, error) {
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

// Endings tells whose certificates end and do not renew themselves.
func (o *Office) Endings(context.Context) (out []Expiry, err error) {
	for _, e := range Endings(o.Roster, o.Clock.Now()) {
		out = append(out, Expiry{Kind: e.Kind, ID: e.ID, Name: e.Name, Ends: e.Ends, Why: string(e.Why)})
	}
	return out, nil
}

// NetworkWarnings are what the operator must know of everybody's certificates, where
// the admin's key lies. They take a look at every member, and at the disk.
func (o *Office) NetworkWarnings() (codes []string) {
	if !o.Home.IsAdmin() {
		return nil
	}
	// Right after the start the roster has not heard of what the folder has.
	if a, err := o.keys.Ahead(); err == nil && len(a.Renewer) == 0 && len(o.Roster.Renewers()) == 0 {
		codes = append(codes, "renewal_off")
	}
	if len(Troubles(o.Roster, o.Clock.Now())) > 0 {
		codes = append(codes, "members_end")
	}
	return codes
}

// Warnings tell of certificates of this node and its users that end within 30 days
// and have not been renewed.
func (o *Office) Warnings() (codes []string) {
	soon := o.Clock.Now().Add(renewAhead)
	if until, ok := o.Roster.OwnUntil(); ok && until.Before(soon) {
		codes = append(codes, "node_ends")
	}
	users, err := o.Home.Accounts.Users()
	if err != nil {
		return codes
	}
	for _, id := range users {
		if u, ok := o.Roster.User(id); ok && u.Until.Before(soon) {
			codes = append(codes, "user_ends")
		}
		for _, d := range o.Roster.Devices(id) {
			if d.Chain.Leaf().NotAfter.Before(soon) {
				codes = append(codes, "device_ends")
			}
		}
	}
	return codes
}

// secretLife is how long a network secret is the newest. Gossip seals every packet
// under a key of it, with a random nonce: NIST allows 2^32 of them (SP 800-38D, 8.3),
// and 500 idle nodes on one LAN send so many in four months.
const secretLife = 90 * 24 * time.Hour

// refreshSecret starts the next generation of the network secret if the newest is
// old or stale. It can only be done while somebody has opened the admin's key.
func (o *Office) refreshSecret(a home.Signer) {
	if !o.secrets.TryLock() {
		return // the next one is being made
	}
	defer o.secrets.Unlock()
	now := o.Clock.Now()
	v, err := identity.ParseVoucher(o.Home.Network().Secrets[0].Voucher)
	if err != nil || o.Clock.Suspect() || now.Sub(v.At) < secretLife && !o.Roster.SecretStale() || a.Cert.Roles&identity.RoleConfig == 0 {
		return // one from a join link has no voucher until a neighbour brings it
	}
	// Whoever has not heard what this admin has revoked must not pass it on.
	heard := roster.Object{Number: o.Roster.RevokedBy(a.Key.Public())}
	next, err := o.Home.StartGeneration(a, heard, nil, o.Roster, now)
	if err != nil {
		o.Log.Warn("the network secret is old and was not replaced", "err", err)
		return
	}
	o.NewSecret([]roster.Generation{next})
}

// Sorted puts errors of this package into the classes that the API tells apart.
func Sorted(err error) error {
	switch {
	case errors.Is(err, ErrLoopback):
		return fmt.Errorf("%w: %w", apierr.ErrLoopback, err)
	case errors.Is(err, ErrTicketTwice), errors.Is(err, ErrClockWrong):
		return fmt.Errorf("%w: %w", chat.ErrState, err)
	}
	return apierr.FolderError(err)
}
