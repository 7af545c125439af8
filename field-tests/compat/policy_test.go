package compat

import (
	"path/filepath"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// An old node takes a policy with a switch and rooms that it does not know, and enforces the rest.
func TestOldNodeTakesANewPolicy(t *testing.T) {
	t.Parallel()
	old := Old(t)
	ctx, cancel := withLimit(t)
	defer cancel()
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

// All releases take a version that pins the archive user's key and has a history and a TAK profile.
func TestReleasesTakeAPolicyOfSeveralAdmins(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			old := r.program(t)
			ctx, cancel := withLimit(t)
			defer cancel()
			p := newPair(t, ctx, scenario.Shipped(t), old)
			admin := func(args ...string) {
				t.Helper()
				_, err := p.alice.CLI(ctx, scenario.AdminPassword+"\n", args...)
				must(t, err)
			}
			sheet := filepath.Join(t.TempDir(), "sheet.txt")
			admin("admin", "sheet", "--out", sheet, "--admin-password-file", "-")
			admin("admin", "add", "--replace", "--words-file", sheet, "--password-file", "-")
			admin("policy", "set", "default", "--room", "Rest", "--admin-password-file", "-")
			admin("policy", "set", "default", "--room", "none", "--files", "off", "--compliance", "alice", "--admin-password-file", "-",
				"--tak-callsign", "A-{name}", "--tak-team", "Red", "--tak-role", "HQ", "--tak-channel", "public", "--tak-pref", "a=b", "--tak-maps", "off")
			must(t, scenario.Poll(ctx, "the policy at the old node", func() (bool, error) {
				var got wire.Policy
				err := p.bob.API.Do(ctx, "GET", "/v1/policy", nil, &got)
				return len(got.Configs) == 1 && got.Configs[0].Sequence == 2 && !got.Switches.Files.Allowed && len(got.Readers) == 1, err
			}))
		})
	}
}
