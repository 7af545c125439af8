package policy

import (
	"testing"

	"outrider/mesh/identity"
)

func TestOnlyAFullAdminNamesWhoMayErase(t *testing.T) {
	named, added, other := identity.UserID{1}, identity.UserID{2}, identity.UserID{3}
	var full Group
	full.Group = "leaders"
	full.Switches.MayErase, full.Switches.MayOperate = true, true
	full.Members = []identity.UserID{named}
	widened := full
	widened.Members = []identity.UserID{named, added}
	widened.limitAudience(full)
	s := State{Groups: []Group{widened}}
	for user, want := range map[identity.UserID]bool{named: true, added: false, other: false} {
		if got := s.MayOperate(user); got != want {
			t.Errorf("MayOperate(user %d) = %v, want %v", user[0], got, want)
		}
		if got := s.MayErase(user); got != want {
			t.Errorf("MayErase(user %d) = %v, want %v", user[0], got, want)
		}
	}
}
