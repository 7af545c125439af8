package rules

import (
	"errors"
	"slices"
	"testing"

	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

func TestOnlyAFullAdminAddsReadersToDefaultRooms(t *testing.T) {
	m := newMinistry(t)
	full, lesser, spy := m.admins[0], m.newAdmin(identity.RoleConfig), identity.UserID{9}
	m.tell(m.service.Roster, roster.Certificate(identity.Chain{lesser.Cert}))
	names, staff, off := []string{spy.String()}, []string{"Staff"}, false
	want := func(when string, want ...string) {
		t.Helper()
		var reads []string
		for _, g := range m.service.Rules.Groups() {
			if slices.Contains(g.Members, spy) || g.Rest && !slices.Contains(g.Except, spy) {
				reads = append(reads, g.Rooms...)
			}
		}
		if clear := m.service.Rules.Clear(m.root.ID(), room.Default(m.root.ID(), "staff", "Staff")); !slices.Equal(reads, want) || clear {
			t.Errorf("%s: reads %q; unencrypted: %v", when, reads, clear)
		}
	}
	m.mustIssue(full, NewConfig{Group: policy.Default, Rooms: []string{"Troop"}})
	m.mustIssue(full, NewConfig{Group: "staff", Members: []string{m.member.String()}, Rooms: staff})
	m.mustIssue(full, NewConfig{Group: "hired", Members: names})
	for _, q := range []NewConfig{{Group: "staff", Add: names}, {Group: "staff", Clear: staff}} {
		if err := m.issue(lesser, q); !errors.Is(err, chat.ErrRole) {
			t.Errorf("%+v: %v", q, err)
		}
	}
	m.mustIssue(lesser, NewConfig{Group: "staff", Files: &off})
	m.mustIssue(lesser, NewConfig{Group: "hired", Members: []string{m.member.String()}})
	want("after leaving a group")
	m.mustIssue(lesser, NewConfig{Group: "hired", Withdraw: true})
	want("after withdrawing it")
	m.push(policy.Config{Group: "staff", Sequence: 3, Pushed: true, NotBefore: m.now, Members: []identity.UserID{m.member, spy}, Rooms: staff, Clear: staff}, lesser)
	want("after a version by an older program")
	m.mustIssue(full, NewConfig{Group: "staff", Location: &off})
	want("after a full admin's unrelated change")
	m.mustIssue(full, NewConfig{Group: "staff", Add: names})
	want("added by a full admin", "Staff")
}
