package node

import (
	"errors"
	"testing"

	"outrider/node/admin"
	"outrider/node/api/wire"
)

func TestConfigLinksNeedTheRoleAndEndWithTheirAdmin(t *testing.T) {
	t.Parallel()
	c := newCouple(t)
	words, err := admin.Of(c.admin.home).Sheet(t.Context(), []byte(adminPassword))
	if err != nil {
		t.Fatal(err)
	}
	// The first node never hears of the second admin, except by the link.
	down(t, c.admin)
	c.bob.mustPost("/v1/network/admins", wire.NewAdmin{Words: words, Role: "policy", AdminPassword: adminPassword})
	node := c.bob.home.ID().String()
	for _, q := range []wire.NewConfigLink{{Kind: wire.LinkCore, Node: node}, {Kind: wire.LinkRevocation, User: "alice"}} {
		q.AdminPassword = adminPassword
		if err := c.bob.do("POST", "/v1/admin/links", q, new(any)); err == nil || !contains(err.Error(), "not_allowed") {
			t.Errorf("%s by an admin for policies: %v", q.Kind, err)
		}
	}
	var links [2]wire.ConfigLink
	for i := range links {
		q := wire.NewConfigLink{Kind: wire.LinkPolicy, Policy: &wire.NewConfig{Group: "default", Files: new(i == 1)}, AdminPassword: adminPassword}
		if err := c.bob.do("POST", "/v1/admin/links", q, &links[i]); err != nil {
			t.Fatal(err)
		}
	}
	down(t, c.bob)

	first := up(t, c.admin.home, c.admin.cfg)
	first.mustPost("/v1/config-links/apply", wire.GivenConfig{Link: links[0].Link})
	var inForce wire.Policy
	var admins wire.Admins
	err = errors.Join(first.do("GET", "/v1/policy", nil, &inForce), first.do("GET", "/v1/network/admins", nil, &admins))
	if err != nil || len(inForce.Configs) != 1 || inForce.Configs[0].Files || len(admins.Admins) != 2 {
		t.Fatalf("%+v, %+v, %v", inForce, admins, err)
	}
	first.mustPost("/v1/network/admins/remove", wire.AdminRemoval{Who: admins.Admins[1].ID, Words: words, AdminPassword: adminPassword})
	if err := first.do("POST", "/v1/config-links/apply", wire.GivenConfig{Link: links[1].Link}, new(any)); err == nil || !contains(err.Error(), "link_signer") {
		t.Errorf("a removed admin's link: %v", err)
	}
	down(t, first)
}
