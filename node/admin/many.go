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
// Nodes keep only a few secrets, so one secret for each name would cut off nodes that are away.
// A list with a mistake changes nothing.
func (o *Office) RevokeMany(ctx context.Context, q wire.AdminAct) (out wire.RevokedMany, err error) {
	var all roster.Keys
	out.Names = []string{}
	seen := map[string]bool{}
	for _, who := range q.Names {
		one, keys, err := o.findRevocationTarget(NewRevocation{Kind: q.Kind, Who: who})
		name := cmp.Or(one.Name, who)
		if id, bad := identity.ParseUserID(one.ID); bad == nil && one.Name == "" { // invited, or revoked before
			heard, _ := o.Roster.Heard(id)
			name = cmp.Or(heard, who)
		}
		switch {
		case err != nil && o.isRevoked(one):
			out.Already = append(out.Already, name)
		case err != nil:
			return out, fmt.Errorf("%.64q: %w", who, err)
		case !seen[one.ID]:
			seen[one.ID] = true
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

// knownUser returns the one user with the given name or id that this node has heard of.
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

// SignOut publishes an order to sign a user out. Each node that receives it ends the user's
// credentials and locks the user's keys.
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
