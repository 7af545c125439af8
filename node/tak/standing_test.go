package tak

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/roster"
)

type revocableRoster struct {
	user    roster.User
	revoked atomic.Bool
}

func (r *revocableRoster) User(identity.UserID) (roster.User, bool) { return r.user, true }
func (r *revocableRoster) Revoked(identity.UserID) bool             { return r.revoked.Load() }

func TestStandingIsPolledOnlyIfItCanExpire(t *testing.T) {
	for role, polled := range map[identity.Role]bool{identity.RoleUser: false, identity.RoleGuest: true} {
		synctest.Test(t, func(t *testing.T) {
			r, changed := &revocableRoster{user: roster.User{Roles: role}}, make(chan struct{})
			b := &Bridge{node: Deps{Roster: r, Unlocks: NewUnlocks(nil), RosterChanged: func() <-chan struct{} { return changed }}}
			b.node.Unlocks.tak[identity.UserID{2}] = 1
			var checked atomic.Bool
			go b.watch(t.Context(), func(context.Context) { checked.Store(true) })
			time.Sleep(time.Minute)
			if got := checked.Swap(false); got != polled {
				t.Errorf("role %v: got polled %t, want %t", role, got, polled)
			}
			r.revoked.Store(true)
			close(changed)
			time.Sleep(watchTime)
			synctest.Wait()
			if !checked.Load() {
				t.Errorf("role %v: got no check after a revocation, want one", role)
			}
		})
	}
}
