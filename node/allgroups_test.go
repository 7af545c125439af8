package node

import (
	"maps"
	"slices"
	"testing"

	"outrider/field-tests/wait"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

func TestARuleForAllGroups(t *testing.T) {
	t.Parallel()
	type options = map[string]string
	b := newBotNode(t)
	admin, token := logInAs(t, b.server, persona{kind: httpd.Operator}), b.adminToken("policies")
	issue := func(q wire.NewConfig) (out wire.IssuedConfig) {
		t.Helper()
		q.Push, q.AdminPassword = true, adminPassword
		admin.must(t, "POST /v1/configs", q, &out)
		return out
	}
	check := func(what string, got []string, want ...string) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", what, got, want)
		}
	}
	await := func(want map[string]options) {
		t.Helper()
		wait.Until(t, "the policies", func() bool {
			var p wire.Policy
			admin.must(t, "GET /v1/policy", nil, &p)
			return len(p.Configs) == len(want) && !slices.ContainsFunc(p.Configs, func(c wire.Config) bool { return !maps.Equal(c.Settings, want[c.Group]) })
		})
	}
	hidden := options{"location": "off"}
	made := issue(wire.NewConfig{Group: "alpha", Members: []string{"Echo"}, Settings: options{"may-erase": "on", "quick-answer": "Roger\nWilco"}})
	check("sentences", made.Sentences, "Group alpha is new.", "Echo will join the group alpha.",
		`For Echo, the quick answers are "Roger", "Wilco".`, "For Echo, members may erase their node.")
	issue(wire.NewConfig{Group: "bravo", Settings: hidden})
	await(map[string]options{"alpha": made.Settings, "bravo": hidden})

	check("not reached by default", issue(wire.NewConfig{Group: "default", Settings: hidden, DryRun: true}).NotReached, "alpha")
	check("not reached by alpha", issue(wire.NewConfig{Group: "alpha", Settings: hidden, DryRun: true}).NotReached, "default")
	check("not reached by inherited options", issue(wire.NewConfig{Group: "default", Settings: options{"tag": "red:X", "hardened": "on"}, DryRun: true}).NotReached)

	for _, q := range []wire.NewConfig{
		{Settings: hidden}, {Push: true}, {Push: true, Settings: hidden, Group: "alpha"}, {Push: true, Settings: hidden, Add: []string{"Echo"}},
		{Push: true, Settings: options{"may-operate": "on"}}, {Push: true, Settings: options{"locaton": "off"}},
	} {
		q.AllGroups, q.AdminPassword = true, adminPassword
		admin.wants(t, "bad_request", "POST /v1/configs", q)
	}
	admin.wants(t, "bad_password", "POST /v1/configs", wire.NewConfig{AllGroups: true, Push: true, Settings: options{"audio": "off"}, AdminPassword: "not the password"})
	issue(wire.NewConfig{AllGroups: true, Settings: options{"video": "off"}, DryRun: true})
	all := issue(wire.NewConfig{AllGroups: true, Settings: options{"location": "off", "hardened": "on"}})
	check("changed groups", all.Groups, "default", "alpha")
	made.Settings["location"] = "off"
	await(map[string]options{"default": {"location": "off", "hardened": "on"}, "alpha": made.Settings, "bravo": hidden})

	token.wants(t, "not_allowed", "POST /v1/configs", wire.NewConfig{AllGroups: true, Push: true, Settings: options{"location": "on"}, AdminPassword: "session"})
	token.wants(t, "not_allowed", "POST /v1/configs", wire.NewConfig{Group: "alpha", Push: true, Add: []string{aliceName}, AdminPassword: "session"})
	token.wants(t, "", "POST /v1/configs", wire.NewConfig{AllGroups: true, Push: true, Settings: options{"video": "off"}, AdminPassword: "session"})
}

func TestOneConfigLinkForAllGroups(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	admin := logInAs(t, b.server, persona{kind: httpd.Operator})
	issue := func(group string, settings map[string]string) {
		t.Helper()
		admin.must(t, "POST /v1/configs", wire.NewConfig{Group: group, Settings: settings, Push: true, AdminPassword: adminPassword}, nil)
	}
	await := func(want map[string]string) {
		t.Helper()
		wait.Until(t, "each group's largest file", func() bool {
			var p wire.Policy
			admin.must(t, "GET /v1/policy", nil, &p)
			got := map[string]string{}
			for _, c := range p.Configs {
				got[c.Group] = c.Settings["max-file"]
			}
			return maps.Equal(got, want)
		})
	}
	makeLink := func(settings map[string]string) (link wire.ConfigLink) {
		t.Helper()
		q := wire.NewConfigLink{Kind: wire.LinkPolicy, Policy: &wire.NewConfig{AllGroups: true, Settings: settings}, AdminPassword: adminPassword}
		admin.must(t, "POST /v1/admin/links", q, &link)
		return link
	}
	issue("alpha", nil)
	issue("bravo", map[string]string{"max-file": "2MB"})
	await(map[string]string{"alpha": "", "bravo": "2MB"})

	link := makeLink(map[string]string{"location": "off", "max-file": "1MB"})
	var opened wire.OpenedLink
	admin.must(t, "POST /v1/config-links/read", wire.GivenConfig{Link: link.Link}, &opened)
	want := []wire.LinkChange{
		{Field: "max-file", From: "off", To: "1MB", Group: "default"}, {Field: "location", From: "on", To: "off"},
		{Field: "max-file", From: "off", To: "1MB", Group: "alpha"}, {Field: "max-file", From: "2MB", To: "1MB", Group: "bravo"},
	}
	if opened.Name != wire.LinkAllGroups || !slices.Equal(opened.Changes, want) {
		t.Errorf("got %q with %+v, want %q with %+v", opened.Name, opened.Changes, wire.LinkAllGroups, want)
	}

	// A group that has changed since keeps its newer version, and the link still reaches the others.
	issue("bravo", map[string]string{"max-file": "3MB"})
	await(map[string]string{"alpha": "", "bravo": "3MB"})
	admin.must(t, "POST /v1/config-links/apply", wire.GivenConfig{Link: link.Link}, nil)
	await(map[string]string{"default": "1MB", "alpha": "1MB", "bravo": "3MB"})

	admin.must(t, "POST /v1/config-links/apply", wire.GivenConfig{Link: makeLink(map[string]string{"max-file": "4MB"}).Link}, nil)
	await(map[string]string{"default": "4MB", "alpha": "4MB", "bravo": "4MB"})
	admin.wants(t, "link_superseded", "POST /v1/config-links/read", wire.GivenConfig{Link: link.Link})
}
