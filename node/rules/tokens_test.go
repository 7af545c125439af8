package rules

import (
	"testing"

	"outrider/mesh/identity"
	"outrider/offline/policy"
)

func TestNoTokenLetsAUserEraseTheirNode(t *testing.T) {
	members := []identity.UserID{{1}}
	for name, before := range map[string][]identity.UserID{"a new member": nil, "a member whom no full admin has approved": members} {
		for _, mayErase := range []bool{false, true} {
			var base policy.Group
			base.Config = policy.Config{Group: "leaders", Sequence: 1, Pushed: true, Members: before}
			base.Switches = optionsOf(policy.State{}, members[0]).Switches
			base.Switches.MayErase = mayErase
			next := base.Config
			next.Sequence, next.Members = 2, members
			err := checkTokenChange(policy.State{Groups: []policy.Group{base}}, base, next)
			if refused := err != nil; refused != mayErase {
				t.Errorf("%s, may-erase %t: got %v, want refused = %t", name, mayErase, err, mayErase)
			}
		}
	}
}
