package tak

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/wake"
	"outrider/offline/roster"
)

// An expiringRoster refuses its user from a time on, by a clock that can be set.
type expiringRoster struct {
	user         roster.User
	end          time.Time
	ahead, reads atomic.Int64
	revoked      atomic.Bool
}

func (r *expiringRoster) now() time.Time { return time.Now().Add(time.Duration(r.ahead.Load())) }

func (r *expiringRoster) User(identity.UserID) (roster.User, bool) { return r.user, true }

func (r *expiringRoster) Revoked(identity.UserID) bool {
	r.reads.Add(1)
	return r.revoked.Load() || !r.now().Before(r.end)
}

func TestAccessEndsOnTimeWithoutPolling(t *testing.T) {
	const marker = "oidc" // of package sso
	var signedOn identity.UserID
	copy(signedOn[len(signedOn)-len(marker):], marker)
	for name, c := range map[string]struct {
		id                identity.UserID
		role              identity.Role
		revoked           bool
		grace, step, want time.Duration
	}{
		"revoked member":    {role: identity.RoleUser, revoked: true, want: time.Minute},
		"guest":             {role: identity.RoleGuest, want: time.Hour},
		"untrusted clock":   {role: identity.RoleGuest, grace: identity.Grace, want: time.Hour + identity.Grace},
		"clock set forward": {role: identity.RoleGuest, step: 40 * time.Minute, want: 20 * time.Minute},
		"clock set back":    {role: identity.RoleGuest, step: -time.Hour, want: 2 * time.Hour},
		"single sign-on":    {id: signedOn, role: identity.RoleUser, want: time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			r := &expiringRoster{user: roster.User{Roles: c.role, Until: began.Add(time.Hour)}, end: began.Add(time.Hour + c.grace)}
			var changed wake.Signal
			b := &Bridge{node: Deps{
				Roster: r, Unlocks: NewUnlocks(nil), Now: r.now, Changed: changed.Next,
				GraceEnds: func(identity.UserID) []time.Time { return []time.Time{r.end} },
			}}
			b.node.Unlocks.tak[c.id] = 1
			time.AfterFunc(time.Minute, func() {
				r.revoked.Store(c.revoked)
				r.ahead.Store(int64(c.step))
				changed.Notify()
			})
			ctx, stop := context.WithTimeout(t.Context(), 2*c.want)
			defer stop()
			b.watch(ctx, func(context.Context) { stop() })
			if got, want := time.Since(began), c.want+watchTime; got != want {
				t.Errorf("%s: got a disconnect after %v, want %v", name, got, want)
			}
			if got := r.reads.Load(); got > 4 {
				t.Errorf("%s: got %d checks, want at most 4", name, got)
			}
		})
	}
}
