package monitor

import (
	"slices"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/base/storagekey"
)

// lockWarnings warns if the policy of one of the node's users requires a storage lock that the
// node lacks.
func (n *Member) lockWarnings() []string {
	policies, home := n.Rules.State(), n.Process.Home
	users, _ := home.Accounts.Users() // without them there is no policy to apply
	required := slices.ContainsFunc(users, func(user identity.UserID) bool { return policies.Policy(user).RequireLock })
	if required && storagekey.Method(home.Place()) == storagekey.None {
		return []string{wire.StorageLockRequired}
	}
	return nil
}
