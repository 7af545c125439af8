package rules

import (
	"errors"
	"testing"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

func TestOnlyAFullAdminAllowsABridge(t *testing.T) {
	m := newMinistry(t)
	full, lesser, node, rules := m.admins[0], m.newAdmin(identity.RoleConfig), identity.NodeID{1}, m.service.Rules
	m.tell(m.service.Roster, roster.Certificate(identity.Chain{lesser.Cert}))
	set := func(value string) NewConfig {
		return NewConfig{Group: policy.Default, Settings: map[string]string{"meshtastic-bridge": value}}
	}
	want := func(when string, n int) {
		t.Helper()
		rooms, public := 0, 0
		for _, g := range rules.Groups() {
			rooms, public = rooms+len(g.Rooms), public+len(g.PublicRooms)
		}
		if here := rules.BridgedRooms(m.root.ID(), node, "town"); len(here) != n || rooms != n || public != n {
			t.Errorf("%s: %d rooms, %d public, %d bridged", when, rooms, public, len(here))
		}
		if rules.BridgedRooms(m.root.ID(), identity.NodeID{2}, "town") != nil || rules.BridgedRooms(m.root.ID(), node, "other") != nil {
			t.Errorf("%s: another node or channel is allowed", when)
		}
	}
	if err := m.issue(lesser, set("Town@"+node.Short())); !errors.Is(err, chat.ErrRole) {
		t.Errorf("a limited admin: %v", err)
	}
	want("by default", 0)
	m.mustIssue(full, set("Town@"+node.Short()))
	m.mustIssue(full, NewConfig{Group: "staff", Members: []string{m.member.String()}})
	m.mustIssue(lesser, NewConfig{Group: policy.Default, Files: new(false)})
	want("after a new group and another change", 1)
	rules.state.Lost = true
	want("while a policy is lost", 0)
	rules.state.Lost = false
	m.mustIssue(full, set(policy.None))
	want("taken back", 0)
}
