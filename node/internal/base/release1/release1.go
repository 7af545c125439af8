// Package release1 lets a home.Home keep the admin methods that it had in release 1. Their code
// is in package admin, which imports home, so home cannot call it directly. Package node sets
// [AdminOf], through which home reaches it.
package release1

import (
	"context"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/roster"
)

// UserRequest has the fields of admin.UserRequest.
type UserRequest struct {
	Name          string
	AdminPassword []byte
	TTL           time.Duration
	Addrs         []string
	Guest         bool
	User          identity.UserID
	Generation    uint32
	Roster        *roster.Roster
}

// UserLink has the fields of admin.UserLink.
type UserLink struct {
	User     identity.UserID
	Name     string
	Frame    []byte
	Password string
	Expires  time.Time
	Addrs    []string
}

// Admin acts with the admin key in a node's folder.
type Admin interface {
	CreateNetwork(ctx context.Context, name string, preset identity.Preset, password []byte) (*identity.RootRecord, error)
	InviteUser(ctx context.Context, q UserRequest) (UserLink, error)
	HostUser(ctx context.Context, q UserRequest, password []byte) (identity.UserID, error)
}

// AdminOf returns the Admin of a *home.Home. Package node sets it when it is
// initialised; in release 1 every Home came from there.
var AdminOf func(home any) Admin
