package node

import (
	"outrider/mesh/identity"
	"outrider/node/internal/access"
	"outrider/node/internal/credentials"
)

// installGuard makes the guard of users' keys, and has the data directory apply its password rules.
func (n *member) installGuard() *access.Guard {
	g := access.New(access.Deps{
		Home: n.home, Roster: n.roster, Policies: n.rules, Now: n.clock.Now, Log: n.log, Published: n.control.PublishSoon,
		Close: func(user identity.UserID) { n.chat.Lock(user); n.bridge.Drop(user) },
		SignOut: func(user identity.UserID) error {
			_, err := credentials.SignOut(n.credentialSources(), user)
			return err
		},
	})
	n.home.Accounts.SetPasswordRule(g.CheckPassword)
	return g
}
