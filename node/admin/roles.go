package admin

import (
	"context"
	"fmt"
	"math"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/offline/roster"
)

// roles are what an admin can be made, by the names that people use. Every node checks
// them in the certificate; May only spares an admin what would be refused there.
var roles = map[string]identity.Role{"full": identity.RoleAdmin, "invite": identity.RoleIssue, "policy": identity.RoleConfig, "read": 0}

// RoleName tells what an admin's certificate is for.
func RoleName(c identity.Certificate) string {
	for name, r := range roles {
		if r == c.Roles {
			return name
		}
	}
	return "other"
}

// ErrRemoved means that the key on this node is an admin's no more.
var ErrRemoved = &chat.Plain{Text: "the admin of this node was removed; add it again with the network's recovery phrase: outrider admin add", Is: chat.ErrRole}

// May returns chat.ErrRole, in words, unless an admin has all of a role.
func May(a home.Signer, need identity.Role) error {
	if a.Cert.Roles&need == need {
		return nil
	}
	return &chat.Plain{Text: fmt.Sprintf("the admin of this node has the role %q, which may not do this; outrider admin list shows who may", RoleName(a.Cert)), Is: chat.ErrRole}
}

// OpenFor is Open for an admin who has a role.
func (k Keys) OpenFor(ctx context.Context, password []byte, need identity.Role) (home.Signer, error) {
	a, err := k.Open(ctx, password)
	if err != nil {
		return a, err
	}
	return a, May(a, need)
}

// KeyFor is Key for an admin who has a role.
func (o *Office) KeyFor(ctx context.Context, password []byte, need identity.Role) (home.Signer, error) {
	a, err := o.Key(ctx, password)
	if err != nil {
		return a, err
	}
	return a, May(a, need)
}

// standing refuses the key of an admin of whose removal this node has heard.
func (k Keys) standing(a home.Signer) error {
	if k.Roster != nil && k.Roster.Removed(a.Cert) {
		return ErrRemoved
	}
	return nil
}

// mayReplaceKeys refuses new keys for a user who is confirmed, revoked or has used a full
// admin's join link, unless the admin has all roles: whoever holds them receives that user's messages.
func mayReplaceKeys(a home.Signer, r *roster.Roster, id identity.UserID) error {
	next := identity.Certificate{Class: identity.ClassUser, Subject: id[:], Generation: math.MaxUint32}
	if r == nil || !r.UserConfirmed(id) && !r.Revoked(id) && r.MayCertify(a.Cert, next) {
		return nil
	}
	return May(a, identity.RoleAdmin)
}

// Dated passes on the result of Key or KeyFor, unless the clock is known to be wrong: other
// nodes would take what the key signs for outdated.
func (o *Office) Dated(key home.Signer, err error) (home.Signer, error) {
	if err == nil && o.Clock.Suspect() {
		err = ErrClockWrong
	}
	return key, Sorted(err)
}
