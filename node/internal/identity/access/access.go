// Package access decides who may use their account on this node. It enforces suspensions,
// password rules, the limits on wrong passwords, and the grace period of single sign-on. Start
// with [New], which returns the [Guard].
//
// A refused user's keys stay closed. Every client needs them, and mail for closed keys
// waits in the store.
package access

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/identity/sso"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

const (
	settle    = 200 * time.Millisecond // the roster changes in bursts
	recheck   = time.Minute            // for grace periods that end
	clockSkew = 24 * time.Hour         // a sign-on further in the future does not count
)

var (
	errSuspended = refusal("suspended", "an admin has suspended this account", "ask an admin to resume it; messages wait until they expire")
	errSignOn    = refusal("sso_required", "the offline grace period of this account has ended", "use single sign-on in the web app, or ask an admin to extend --sso-grace")
	errLockedOut = refusal("locked_out", "this account is locked after too many wrong passwords", "ask an admin to resume it, or use the recovery phrase")
	errErased    = refusal("keys_erased", "this account's keys were erased here after too many wrong passwords", "use the recovery phrase, or ask an admin for a setup code")
	errVisitOver = refusal("visit_ended", "this visit has ended", "log in again while your own node is reachable")
	errNoChange  = refusal("password_fixed", "a policy does not let you change your password", "ask an admin")
)

func refusal(code, message, hint string) error {
	return &wire.Error{Status: http.StatusForbidden, Code: code, Message: message, Hint: hint}
}

// Policies are those in force.
type Policies interface {
	State() policy.State
	Changed() <-chan struct{}
}

// Deps is what a Guard needs of the node.
type Deps struct {
	Home     *home.Home
	Roster   *roster.Roster
	Policies Policies
	Now      func() time.Time
	Log      *slog.Logger

	Close     func(identity.UserID)                           // closes a user's keys and disconnects their TAK clients
	SignOut   func(identity.UserID) error                     // ends the credentials that hold a copy of the keys
	EndAll    func(user identity.UserID, recovery bool) error // see credentials.EndAll
	Published func()                                          // Home has something for the mesh
	GivenName func(identity.NodeID) string                    // the name that an admin gave a node, or ""
}

// A Guard implements users.Guard. It is safe for concurrent use.
type Guard struct {
	node     Deps
	failures *failures

	mu          sync.Mutex
	confirmed   map[identity.UserID]time.Time // hosted users, by the provider, in this run
	endSessions func(identity.UserID, error)
}

// New returns the guard of a node.
func New(d Deps) *Guard {
	return &Guard{node: d, failures: loadFailures(d.Home), confirmed: map[identity.UserID]time.Time{}, endSessions: func(identity.UserID, error) {}}
}

// OnRefusal sets the function that ends a refused user's API sessions.
func (g *Guard) OnRefusal(end func(user identity.UserID, why error)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.endSessions = end
}

// Network returns the switches that hold before a login.
func (g *Guard) Network() policy.Switches { return g.node.Policies.State().Network() }

// Rules returns a user's switches.
func (g *Guard) Rules(user identity.UserID) policy.Switches {
	return g.node.Policies.State().Policy(user).Switches
}

// PhoneStore returns how a user's phone may store messages; see wire.Session.
func (g *Guard) PhoneStore(user identity.UserID) string {
	switch {
	case g.Rules(user).NoOfflineChats:
		return ""
	case g.node.Policies.State().PlainPhones(g.node.Roster.Root()):
		return wire.StorePlain
	}
	return wire.StorePassphrase
}

// SetBy returns the security group that changes an option from its default for a user, or "".
func (g *Guard) SetBy(user identity.UserID, option string) string {
	return g.node.Policies.State().By(user, option)
}

// Admit refuses a user who is suspended, or whose grace period has ended.
func (g *Guard) Admit(user identity.UserID) error {
	if suspended, _ := g.node.Roster.Suspended(user); suspended {
		return errSuspended
	}
	if !sso.Enrolled(user) || g.Network().SSOProvider == "" {
		return nil
	}
	grace, now := g.Rules(user).SSOGrace, g.node.Now()
	valid := func(at time.Time) bool { return now.Before(at.Add(grace)) && at.Before(now.Add(clockSkew)) }
	if grace == 0 || valid(g.confirmedAt(user)) || valid(g.node.Roster.SignedOn(user)) {
		return nil
	}
	return errSignOn
}

// GraceEnds returns the times at which Admit may begin to refuse a user with single sign-on.
func (g *Guard) GraceEnds(user identity.UserID) []time.Time {
	grace := g.Rules(user).SSOGrace
	return []time.Time{g.confirmedAt(user).Add(grace), g.node.Roster.SignedOn(user).Add(grace)}
}

// Confirm starts a hosted user's grace period. Their next login records it for their other nodes.
func (g *Guard) Confirm(user identity.UserID) {
	now := g.node.Now().Truncate(time.Second)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.confirmed[user] = now
}

func (g *Guard) confirmedAt(user identity.UserID) time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.confirmed[user]
}

func (g *Guard) recordSignOn(user identity.UserID, keys chat.Keys) error {
	at, known := g.confirmedAt(user), g.node.Roster.SignedOn(user)
	if at.IsZero() || !at.After(known) && known.Before(g.node.Now().Add(clockSkew)) {
		return nil
	}
	o, err := g.node.Roster.SignOn(user, keys.Device, at)
	if err != nil {
		return err
	}
	defer g.node.Published()
	return g.node.Home.Publish(o)
}

// Run disconnects users as they become refused, until ctx ends.
func (g *Guard) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		people, policies := g.node.Roster.Changed(), g.node.Policies.Changed()
		hosted, _ := g.node.Home.Accounts.Users() // from memory
		for _, user := range hosted {
			if why := g.Admit(user); why != nil {
				g.disconnect(user, why)
			}
		}
		select {
		case <-ctx.Done():
		case <-people:
		case <-policies:
		case <-time.After(recheck):
		}
		sleep.For(ctx, settle)
	}
	return nil
}

// EndVisit ends a visitor's sessions.
func (g *Guard) EndVisit(user identity.UserID) { g.disconnect(user, errVisitOver) }

func (g *Guard) disconnect(user identity.UserID, why error) {
	g.mu.Lock()
	end := g.endSessions
	g.mu.Unlock()
	end(user, why)
	g.node.Close(user)
}
