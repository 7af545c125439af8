package node

import (
	"outrider/mesh/identity"
	"outrider/node/api"
	"outrider/node/internal/access"
	"outrider/node/internal/credentials"
	"outrider/node/internal/sso"
)

// installGuard puts a guard before everything that opens a user's keys or sets their password.
func installGuard(n *member) *access.Guard {
	g := access.New(access.Deps{
		Home: n.home, Roster: n.roster, Policies: n.rules, Now: n.clock.Now, Log: n.log, Published: n.publishSoon,
		Close: func(user identity.UserID) { n.chat.Lock(user); n.bridge.Drop(user) },
		SignOut: func(user identity.UserID) error {
			_, err := credentials.SignOut(credentialSources(n), user)
			return err
		},
	})
	n.chat.SetGuard(g)
	n.home.Accounts.SetPasswordRule(g.CheckPassword)
	return g
}

func serveSSO(n *member) api.Feature {
	provider := func() string { return n.guard.Network().SSOProvider }
	return api.Mount(sso.Routes(sso.New(n.root.ID(), provider, n.clock.Now), n.admin, n.guard.Confirm))
}

// guardedRoster has the TAK bridge treat a user as revoked for as long as the guard refuses them.
type guardedRoster struct {
	localRoster
	guard *access.Guard
}

func (r guardedRoster) Revoked(user identity.UserID) bool {
	return r.localRoster.Revoked(user) || r.guard.Admit(user) != nil
}
