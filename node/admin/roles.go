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

// roles maps the role names that admins see to certificate roles. Every node enforces the roles
// in the certificate. The local check in [May] only stops an admin from signing something that
// the nodes would refuse.
var roles = map[string]identity.Role{"full": identity.RoleAdmin, "invite": identity.RoleIssue, "policy": identity.RoleConfig, "read": 0}

// RoleName returns the name of the role in an admin's certificate: full, invite, policy, read
// or other.
func RoleName(c identity.Certificate) string {
	for name, r := range roles {
		if r == c.Roles {
			return name
		}
	}
	return "other"
}

// ErrRemoved means that the admin of this node has been removed.
var ErrRemoved = &chat.Plain{Text: "the admin of this node was removed; add it again with the network's recovery phrase: outrider admin add", Is: chat.ErrRole}

// May returns an error that matches chat.ErrRole unless the admin has all of the required roles.
func May(a home.Signer, required identity.Role) error {
	if a.Cert.Roles&required == required {
		return nil
	}
	return &chat.Plain{Text: fmt.Sprintf("the admin of this node has the role %q, which may not do this; outrider admin list shows who may", RoleName(a.Cert)), Is: chat.ErrRole}
}

// OpenFor is like [Keys.Open], but also checks that the admin has the required roles.
func (k Keys) OpenFor(ctx context.Context, password []byte, required identity.Role) (home.Signer, error) {
	a, err := k.Open(ctx, password)
	if err != nil {
		return a, err
	}
	return a, May(a, required)
}

// KeyFor is like [Office.Key], but also checks that the admin has the required roles.
func (o *Office) KeyFor(ctx context.Context, password []byte, required identity.Role) (home.Signer, error) {
	a, err := o.Key(ctx, password)
	if err != nil {
		return a, err
	}
	return a, May(a, required)
}

// checkNotRemoved returns ErrRemoved if this node knows that the admin was removed.
func (k Keys) checkNotRemoved(a home.Signer) error {
	if k.Roster != nil && k.Roster.Removed(a.Cert) {
		return ErrRemoved
	}
	return nil
}

// mayReplaceKeys returns an error unless the admin may give a user new keys. Only a full admin
// may do so for a user who is confirmed, is revoked or has used a full admin's join link. The
// reason is that whoever holds the new keys receives that user's messages.
func mayReplaceKeys(a home.Signer, r *roster.Roster, id identity.UserID) error {
	next := identity.Certificate{Class: identity.ClassUser, Subject: id[:], Generation: math.MaxUint32}
	if r == nil || !r.UserConfirmed(id) && !r.Revoked(id) && r.MayCertify(a.Cert, next) {
		return nil
	}
	return May(a, identity.RoleAdmin)
}

// Dated takes the results of [Office.Key] or [Office.KeyFor] and returns them, but fails if the
// clock is known to be behind. Other nodes would treat anything signed with that date as
// outdated.
func (o *Office) Dated(key home.Signer, err error) (home.Signer, error) {
	if err == nil && o.Clock.Suspect() {
		err = ErrClockWrong
	}
	return key, Sorted(err)
}
