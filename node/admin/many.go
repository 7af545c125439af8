package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/offline/roster"
)

// RevokeMany revokes a list of users or nodes with one revocation and one new network secret.
// Nodes keep only the last few secrets, so a new secret for each name would cut off nodes that
// are out of contact. If any entry is invalid, nothing is revoked.
func (o *Office) RevokeMany(ctx context.Context, q wire.AdminAct) (out wire.RevokedMany, err error) {
	var all roster.Keys
	out.Names = []string{}
	seen := map[string]bool{}
	for _, who := range q.Names {
		target, keys, err := o.findRevocationTarget(NewRevocation{Kind: q.Kind, Who: who})
		name := cmp.Or(target.Name, who)
		if id, parseErr := identity.ParseUserID(target.ID); parseErr == nil && target.Name == "" { // invited, or revoked before
			heard, _ := o.Roster.Heard(id)
			name = cmp.Or(heard, who)
		}
		switch {
		case err != nil && o.isRevoked(target):
			out.Already = append(out.Already, name)
		case err != nil:
			return out, fmt.Errorf("%.64q: %w", who, err)
		case !seen[target.ID]:
			seen[target.ID] = true
			out.Names = append(out.Names, name)
			all.Own = append(all.Own, keys.Own...)
			all.Tickets = append(all.Tickets, keys.Tickets...)
		}
	}
	if q.DryRun || len(out.Names) == 0 {
		return out, nil
	}
	a, err := o.KeyFor(ctx, []byte(q.AdminPassword), identity.RoleRevoke)
	if err == nil {
		out.Generation, err = o.revokeKeys(ctx, a, all)
	}
	return out, Sorted(err)
}

func (o *Office) isRevoked(r Revoked) bool {
	if r.Kind == RevokeNode {
		id, err := identity.ParseNodeID(r.ID)
		return err == nil && o.Roster.KeyRevoked(id.PublicKey())
	}
	id, err := identity.ParseUserID(r.ID)
	keys := o.Roster.UserKeys(id)
	return err == nil && o.Roster.Met(id) && len(keys.Own)+len(keys.Tickets) == 0
}

// knownUser returns the user with the given name or id. It fails unless exactly one user known
// to this node matches.
func (o *Office) knownUser(who string) (out identity.UserID, err error) {
	found, err := o.Roster.FindUser(who)
	found = slices.DeleteFunc(found, func(id identity.UserID) bool { return !o.Roster.Met(id) })
	switch {
	case err != nil || len(found) == 0:
		return out, fmt.Errorf("admin: nobody of that name or id is known here: %w", chat.ErrNotFound)
	case len(found) > 1:
		return out, fmt.Errorf("admin: %d users have that name; give the id: %w", len(found), chat.ErrAmbiguous)
	}
	return found[0], nil
}

// SignOut publishes an order to sign a user out. Each node that receives the order invalidates
// the user's credentials and locks the user's keys.
func (o *Office) SignOut(ctx context.Context, who string, password []byte) (out wire.SignedOut, err error) {
	user, err := o.knownUser(who)
	if err != nil {
		return out, err
	}
	a, err := o.KeyFor(ctx, password, identity.RoleRevoke)
	if err != nil {
		return out, Sorted(err)
	}
	order, err := o.Roster.SignOut(user, a.Key, o.Clock.Now())
	if err != nil {
		return out, err
	}
	name, _ := o.Roster.Heard(user)
	return wire.SignedOut{ID: user.String(), Name: name}, Sorted(o.publish(order))
}
