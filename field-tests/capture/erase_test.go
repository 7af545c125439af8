package capture

import (
	"fmt"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

func TestDuressPassphraseErases(t *testing.T) {
	u := newUnit(t)
	u.lock()
	u.reboot()
	wrong := u.try("a wrong guess")
	u.wantStatus("a wrong passphrase", wrong, "401")
	u.wantStatus("the duress passphrase", u.try(duress), wrong)
	u.awaitErased()
	u.wantStatus("the passphrase afterwards", u.try(passphrase), wrong)
}

func TestErasingNeedsPolicyPasswordAndConfirmation(t *testing.T) {
	u := newUnit(t)
	var second wire.EraseConfirmation
	prepare := func(password string) error {
		return u.bravo.API.Do(u.Step(), "POST", "/v1/erase/prepare", wire.ErasePassword{Password: password}, &second)
	}
	refused := func(what string, got error, want string) {
		t.Helper()
		if !strings.Contains(fmt.Sprint(got), want) {
			t.Fatalf("%s: got %v, want an error with %q", what, got, want)
		}
	}
	refused("without a policy", prepare(scenario.UserPassword), "policy")
	u.send("hello")
	u.refused(u.hq, "named people", scenario.AdminPassword, "policy", "set", "default", "--may-erase", "on", "--admin-password-file", "-")
	u.admin("policy", "set", "leaders", "--new", "--member", "bravo", "--may-erase", "on")
	u.admin("policy", "set", "leaders", "--files", "off")
	u.shows(u.bravo, "leaders", "policy", "list")
	refused("a wrong password", prepare("not the password"), "password")
	refused("without the first step", u.bravo.API.Do(u.Step(), "POST", "/v1/erase", second, nil), "confirmation")
	u.Must(prepare(scenario.UserPassword))
	u.Must(u.bravo.API.Do(u.Step(), "POST", "/v1/erase", second, nil))
	u.awaitErased()
}

// Remote settings restart the node under the supervisor, as an update does.
func TestRevokedNodeObeysAnOrderToErase(t *testing.T) {
	u := newUnit(t)
	u.send("hello")
	u.lock()
	u.reboot()
	u.wantStatus("the passphrase", u.try(passphrase), "204")
	u.admin("node", "set", u.bravoID, "log.level=debug")
	u.shows(u.hq, `"settings":{"state":"trying"`, "node", "list", "--json")

	u.refused(u.hq, "revoke it first", "", "node", "erase", u.bravoID)
	u.admin("node", "lost", u.bravoID, "--yes")
	u.admin("node", "erase", u.bravoID[:8], "--yes")
	u.awaitErased()
	u.bravo.Kill()
}
