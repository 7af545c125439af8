package compat

import (
	"slices"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// Releases 3 and 4 refuse a config link for all groups. Once a newer node has applied it, they get
// every group's policy through the mesh.
func TestALinkForAllGroupsReachesEarlierReleases(t *testing.T) {
	withReleases(t, []release{release3, release4}, func(t *testing.T, was, is string) {
		ctx, cancel := withLimit(t)
		defer cancel()
		p := newPair(t, ctx, is, was)
		p.alice.administers(t, ctx, "policy", "set", "scouts", "--new", "--member", "bob")
		var link wire.ConfigLink
		rule := &wire.NewConfig{AllGroups: true, Settings: map[string]string{"location": "off"}}
		must(t, p.alice.Client().Do(ctx, "POST", "/v1/admin/links", wire.NewConfigLink{Kind: wire.LinkPolicy, Policy: rule, AdminPassword: scenario.AdminPassword}, &link))

		given := wire.GivenConfig{Link: link.Link}
		if err := p.bob.Client().Do(ctx, "POST", "/v1/config-links/apply", given, new(any)); err == nil {
			t.Error("the old node applied the link, want a refusal")
		}
		must(t, p.alice.Client().Do(ctx, "POST", "/v1/config-links/apply", given, new(any)))
		must(t, scenario.Poll(ctx, "the rule in both groups at the old node", func() (bool, error) {
			var got wire.Policy
			err := p.bob.Client().Do(ctx, "GET", "/v1/policy", nil, &got)
			return len(got.Configs) == 2 && !slices.ContainsFunc(got.Configs, func(c wire.Config) bool { return c.Location }), err
		}))
	})
}
