package admin

import (
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
)

func TestHardeningAndANewAdminPassword(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	has(t, alice.Run("network", "harden", "--dry-run"), "nothing was changed")
	_, err := alice.CLI(alice.Ctx, "", "--json", "network", "harden")
	if err == nil {
		t.Error("hardened without --yes, want a refusal")
	}
	d := enter(alice, phone)
	d.open("access", "#harden")
	d.Shows("#second-state", "")
	d.Judge("harden-advice")
	d.press("#harden")
	d.Judge("harden-confirm")
	d.finish("confirm")
	d.Shows("#hardened", "")
	bob.Until(`"hardened"`, "--json", "config", "list")
	has(t, alice.Run("network", "harden"), "hardened already")

	const password = "a second password for the admin"
	d.press("#password-change")
	d.fill("#new-password", password)
	d.fill("#new-password-again", password)
	d.Judge("admin-password")
	d.press("#choose-submit")
	d.fill("#change-password", scenario.AdminPassword)
	d.finish("change")
	alice.Run("admin", "password", "--admin-password-file", file(t, password), "--password-file", file(t, scenario.AdminPassword))

	alice.Admin("policy", "set", "default", "--hardened", "off")
	has(t, alice.Admin("--json", "network", "harden", "--yes"), `"changed":true`)
	has(t, alice.Run("network", "harden", "--dry-run"), "hardened already")
}
