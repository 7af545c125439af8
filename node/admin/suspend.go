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

// Suspend suspends or resumes users on every node. A list with a mistake changes nothing. It
// signs an order even for a user who seems to be in that state already: another admin's order
// may be on its way, and resuming also ends a lockout, which only the user's node knows of.
func (o *Office) Suspend(ctx context.Context, q wire.Suspension, suspended bool) (out wire.Suspended, err error) {
	var users []identity.UserID
	for _, who := range q.Names {
		user, err := o.knownUser(who)
		if err == nil && !suspended && o.Roster.Revoked(user) {
			err = fmt.Errorf("admin: a revoked user cannot be resumed; invite them again: %w", chat.ErrState)
		}
		if err != nil {
			return out, fmt.Errorf("%.64q: %w", who, err)
		}
		if !slices.Contains(users, user) {
			name, _ := o.Roster.Heard(user)
			users = append(users, user)
			out.Names = append(out.Names, cmp.Or(name, who))
		}
	}
	out.DryRun = q.DryRun
	if q.DryRun {
		return out, nil
	}
	a, err := o.KeyFor(ctx, []byte(q.AdminPassword), identity.RoleRevoke)
	if err != nil {
		return out, Sorted(err)
	}
	orders := make([]roster.Object, len(users))
	for i, user := range users {
		if orders[i], err = o.Roster.Suspend(user, suspended, a.Key, o.Clock.Now()); err != nil {
			return out, err
		}
	}
	for part := range slices.Chunk(orders, publishBatchSize) {
		if err := o.publish(part...); err != nil {
			return out, Sorted(err)
		}
	}
	return out, nil
}
