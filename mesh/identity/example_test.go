package identity_test

import (
	"fmt"
	"time"

	"outrider/mesh/identity"
)

// The root key certifies an admin, and the admin certifies a node. Anyone with
// the root record can check the chain offline.
func Example() {
	from := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	until := from.AddDate(0, 3, 0)
	preset, err := identity.ParsePreset("standard")
	panicOn(err)
	root, rootKey, err := identity.CreateRoot("eagle", preset, from)
	panicOn(err)

	adminKey, err := identity.NewPrivateKey()
	panicOn(err)
	admin, err := rootKey.IssueAdmin(root.ID(), identity.Certificate{
		Key: adminKey.Public(), Roles: identity.RoleAdmin, Generation: 1, NotBefore: from, NotAfter: until,
	})
	panicOn(err)

	nodeKey, err := identity.NewPrivateKey()
	panicOn(err)
	node, err := identity.Issue(root.ID(), adminKey, identity.Certificate{
		Class: identity.ClassNode, Key: nodeKey.Public(), Generation: 1, NotBefore: from, NotAfter: until,
	})
	panicOn(err)

	// Authenticate checks signatures and roles. Verify also checks the dates.
	chain := identity.Chain{node, admin}
	other, _, err := identity.CreateRoot("falcon", preset, from)
	panicOn(err)
	fmt.Println("member of eagle:", chain.Authenticate(root) == nil)
	fmt.Println("member of falcon:", chain.Authenticate(other) == nil)
	// Output:
	// member of eagle: true
	// member of falcon: false
}

func panicOn(err error) {
	if err != nil {
		panic(err)
	}
}
