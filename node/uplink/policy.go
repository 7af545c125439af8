package uplink

import (
	"slices"

	"outrider/mesh/identity"
	"outrider/node/config"
	"outrider/offline/coresync/way"
	"outrider/offline/policy"
)

// Policies applies the policies of a node's users to its routes to the core.
type Policies struct {
	State    func() policy.State
	Users    func() ([]identity.UserID, error) // hosted here
	Settings config.Core
}

// ProxyOnly tells whether the policy of a hosted user forbids the direct route
// to the core. While the policies are damaged, a node that has a proxy keeps to it.
func (p Policies) ProxyOnly() bool {
	s := p.State()
	if s.Lost && slices.ContainsFunc(p.Settings.Ways(), way.Way.Proxied) {
		return true
	}
	here, err := p.Users()
	return err != nil || slices.ContainsFunc(here, func(u identity.UserID) bool { return s.Policy(u).CoreByProxy })
}

// Core returns the certificate pins and proxies that the policies name.
func (p Policies) Core() (pins []string, ways []way.Way) {
	here, _ := p.Users() // without them the group "default" still holds
	return p.State().Core(here)
}
