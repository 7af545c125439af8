package tak

import (
	"context"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/internal/sleep"
	"outrider/node/internal/sso"
)

// watchTime is the longest that a revoked or frozen user stays connected.
const watchTime = time.Second

// watch calls check every watchTime while the bridge holds the keys of a user who needs it.
func (b *Bridge) watch(ctx context.Context, check func(context.Context)) {
	for ctx.Err() == nil {
		var changed <-chan struct{}
		if b.node.RosterChanged != nil {
			changed = b.node.RosterChanged()
		}
		if slices.ContainsFunc(b.node.Unlocks.heldByBridge(), b.needsCheck) {
			if sleep.For(ctx, sleep.Aligned(watchTime)) {
				check(ctx)
			}
			continue
		}
		select {
		case <-changed:
		case <-b.opened:
		case <-ctx.Done():
		}
	}
}

// needsCheck reports whether a user has lost their standing, or can lose it without an event.
// That of a guest or a user with single sign-on ends by the node's clock.
func (b *Bridge) needsCheck(user identity.UserID) bool {
	u, _ := b.node.Roster.User(user)
	return b.node.RosterChanged == nil || u.Roles&identity.RoleGuest != 0 || sso.Enrolled(user) || !b.inGoodStanding(user)
}

// dropRefused disconnects users for whom the bridge may no longer act.
func (b *Bridge) dropRefused(ctx context.Context) {
	for _, open := range b.srv.Open() {
		if user, err := identity.ParseUserID(string(open)); err == nil && !b.inGoodStanding(user) {
			own, _ := b.Devices(ctx, user) // on error, the event streams are still closed
			b.srv.Drop(open)
			for _, c := range own.Clients {
				b.srv.Withdraw(open, c.ID)
			}
		}
	}
}
