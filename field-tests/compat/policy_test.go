package compat

import (
	"testing"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// An old node takes a policy with a switch and rooms that it does not know, and enforces the rest.
func TestOldNodeTakesANewPolicy(t *testing.T) {
	t.Parallel()
	ctx, cancel := withLimit(t)
	defer cancel()
	old := Old(t)
	p := newPair(t, ctx, scenario.Shipped(t), old)
	_, err := p.alice.CLI(ctx, scenario.AdminPassword+"\n", "config", "push", "default", "--files", "off", "--read-receipts", "off",
		"--room", "Rest", "--network-room", "All", "--admin-password-file", "-")
	must(t, err)
	var got wire.Policy
	must(t, scenario.Poll(ctx, "the policy at the old node", func() (bool, error) {
		err := p.bob.API.Do(ctx, "GET", "/v1/policy", nil, &got)
		return len(got.Configs) == 1, err
	}))
	if !got.Configs[0].Later || got.Switches.Files.Allowed || !got.Switches.Location.Allowed {
		t.Errorf("%+v, %+v", got.Configs[0], got.Switches)
	}
}
