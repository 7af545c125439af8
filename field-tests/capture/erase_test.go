package capture

import (
	"fmt"
	"os"
	"path/filepath"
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
	page := u.web("GET", unlockPath, "")
	u.wantStatus("the duress passphrase", u.try(duress), wrong)
	u.awaitEmpty(filepath.Join(u.bravo.Dir, "encrypted"))
	u.wantStatus("the passphrase afterwards", u.try(passphrase), wrong)

	u.reboot()
	u.wantStatus("the page after a restart", u.web("GET", unlockPath, ""), page)
	u.wantStatus("the passphrase after a restart", u.try(passphrase), wrong)
	if settings, err := os.ReadFile(filepath.Join(u.bravo.Dir, "outrider.toml")); err != nil || strings.Contains(string(settings), "\nfree_floor_mb = 16") {
		t.Errorf("got the settings %s and %v, want only those of the page", settings, err)
	}
}

func TestErasingAnUnencryptedNodeDiscardsFreeSpace(t *testing.T) {
	u := newUnit(t)
	u.send("hello")
	u.Must(u.bravo.Stop())
	if u.card.Find("eaglenet") == nil {
		t.Fatal("the network's name is not on the card, so this test would show nothing")
	}
	u.wantIn(u.run(u.bravo, "", "destroy", "--yes"), "free space is discarded")
	if found := u.card.Find("eaglenet"); found != nil {
		t.Errorf("the card shows %q, want nothing", found)
	}
}

func TestANodeOperatorChangesTheLock(t *testing.T) {
	u := newUnit(t)
	u.send("hello")
	u.lock()
	u.admin("policy", "set", "operators", "--new", "--member", "bravo", "--may-operate", "on")
	var state wire.ThisNode
	u.Await("the screen This node, with a request", func() (bool, error) {
		err := u.bravo.API.Do(u.Step(), "GET", "/v1/this-node", nil, &state)
		return err == nil && state.Storage.Request != "", err
	})
	change := func(current, next string) error {
		in := wire.NodeStorageChange{Current: current, Passphrase: next, Password: scenario.UserPassword}
		return u.bravo.API.Do(u.Step(), "POST", "/v1/this-node/storage", in, nil)
	}
	if err := change(duress, ""); !strings.Contains(fmt.Sprint(err), "does not unlock") {
		t.Fatalf("without the passphrase: got %v, want a refusal", err)
	}
	u.Must(change(u.field(u.admin("--json", "storage", "recover", state.Storage.Request), "words"), ""))
	u.wantIn(u.run(u.bravo, "", "storage", "status"), "no storage lock")

	u.Must(change("", "eight wrens circle the mill 5520"))
	u.reboot()
	u.wantStatus("the former passphrase", u.try(passphrase), "401")
	u.wantStatus("the new passphrase", u.try("eight wrens circle the mill 5520"), "204")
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
