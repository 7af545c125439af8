package tak

import (
	"context"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/identity/sso"
)

// watchTime is the longest that a revoked or frozen user stays connected.
const watchTime = time.Second

// watch calls check every watchTime while the bridge holds the keys of a user who has lost their standing.
func (b *Bridge) watch(ctx context.Context, check func(context.Context)) {
	refused := func(user identity.UserID) bool { return b.node.Changed == nil || !b.inGoodStanding(user) }
	for ctx.Err() == nil {
		var changed <-chan struct{}
		if b.node.Changed != nil {
			changed = b.node.Changed()
		}
		held := b.node.Unlocks.heldByBridge()
		expiry := b.nextExpiry(held) // first, so that no deadline passes between the two
		if slices.ContainsFunc(held, refused) {
			if sleep.For(ctx, sleep.Aligned(watchTime)) {
				check(ctx)
			}
			continue
		}
		select {
		case <-changed:
		case <-expiry:
		case <-b.opened:
		case <-ctx.Done():
		}
	}
}

// nextExpiry fires when a guest's certificate or a single sign-on may next run out. It is nil if none will.
func (b *Bridge) nextExpiry(users []identity.UserID) <-chan time.Time {
	if b.node.Changed == nil {
		return nil
	}
	var ends []time.Time
	for _, user := range users {
		if u, _ := b.node.Roster.User(user); u.Roles&identity.RoleGuest != 0 {
			ends = append(ends, u.Until, u.Until.Add(identity.Grace)) // by a trusted clock, and by any other
		}
		if sso.Enrolled(user) {
			ends = append(ends, b.node.GraceEnds(user)...)
		}
	}
	now := b.node.credentialTime()
	ends = slices.DeleteFunc(ends, func(end time.Time) bool { return !end.After(now) })
	if len(ends) == 0 {
		return nil
	}
	return time.After(slices.MinFunc(ends, time.Time.Compare).Sub(now))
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
