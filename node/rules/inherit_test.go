package rules

import (
	"maps"
	"testing"

	"outrider/offline/policy"
)

func TestNewGroupInheritsFromDefault(t *testing.T) {
	m := newMinistry(t)
	member := m.member.String()
	m.mustIssue(m.admins[0], NewConfig{Group: policy.Default, Rooms: []string{"Rest"}, Compliance: &member,
		Settings: map[string]string{"files": "off", "location": "off", "keep-tracks": "2d", "tag": "red:SECRET"}})
	m.mustIssue(m.admins[0], NewConfig{Group: "medics", Members: []string{member}, Settings: map[string]string{"location": "on"}})
	m.mustIssue(m.admins[0], NewConfig{Group: policy.Default, Settings: map[string]string{"video": "off"}})
	m.mustIssue(m.admins[0], NewConfig{Group: "medics"})
	g := m.service.Rules.State().Groups[1]
	if want := map[string]string{"files": "off", "keep-tracks": "2d"}; !maps.Equal(g.Values(), want) || len(g.Rooms) > 0 || !g.Compliance.IsZero() {
		t.Errorf("%v, rooms %v, archive user %v; want only %v", g.Values(), g.Rooms, g.Compliance, want)
	}
}
