package rules

import (
	"slices"
	"testing"

	"outrider/mesh/identity"
	"outrider/offline/roster"
)

func TestAdminsApartLoseNoBan(t *testing.T) {
	m := newMinistry(t)
	carol, off := identity.UserID{7}, false
	m.mustIssue(m.admins[0], NewConfig{Group: "ops", Members: []string{m.member.String(), carol.String()}, Rooms: []string{"Ops"}})

	apart := *m
	apart.home = newHome(t)
	apart.open(true)
	hear := func(to, from *ministry) {
		for _, o := range from.service.Roster.Configs() {
			if !slices.ContainsFunc(to.service.Roster.Configs(), func(x roster.ConfigObject) bool { return x.Config.Hash() == o.Config.Hash() }) {
				to.tell(to.service.Roster, roster.Config(o.Config))
			}
		}
		to.service.Rules.Refresh()
	}
	hear(&apart, m)
	apart.mustIssue(m.admins[1], NewConfig{Group: "ops", Settings: map[string]string{"quick-answer": "Wilco"}})
	apart.mustIssue(m.admins[1], NewConfig{Group: "ops", Settings: map[string]string{"tag": "green:EXERCISE"}})
	changed := apart.service.Rules.Changed()
	m.mustIssue(m.admins[0], NewConfig{Group: "ops", Location: &off, Remove: []string{carol.String()}})
	hear(&apart, m)
	hear(m, &apart)
	select {
	case <-changed:
	default:
		t.Error("a merge under the same highest number is not announced")
	}
	check := func(n *ministry, merged bool) {
		t.Helper()
		p := n.service.Rules.Policy(m.member)
		if p.NoLocation != "ops" || p.Tag != "green:EXERCISE" || !slices.Equal(n.service.Rules.Groups()[0].Members, []identity.UserID{m.member}) {
			t.Errorf("%+v, %+v", p, n.service.Rules.Groups())
		}
		if shown, _ := n.service.Policy(t.Context(), identity.UserID{}); shown.Configs[0].Merged != merged {
			t.Errorf("shown as merged: %v", !merged)
		}
	}
	check(&apart, true)
	m.open(true)
	check(m, true)
	m.mustIssue(m.admins[0], NewConfig{Group: "ops"})
	check(m, false)
}
