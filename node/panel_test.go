package node

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/node/api/wire"
	"outrider/node/board"
	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/deeplink"
)

// nodeOperators makes the bot's owner and the others node operators, and returns the owner's client.
func (b *botNode) nodeOperators(others ...string) *apiClient {
	c := b.owner()
	b.mustPost("/v1/configs", wire.NewConfig{
		Group: "ops", Members: append(others, "Echo"), Settings: map[string]string{"may-operate": "on"}, Push: true, AdminPassword: adminPassword,
	})
	wait.Until(b.t, "the option", func() bool { return errorCode(c.call("GET /v1/this-node", nil)) == "" })
	return c
}

func TestThisNodeNeedsThePolicyAndASession(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	refusedAll := func(c *apiClient, code string) {
		t.Helper()
		c.wants(t, code, "GET /v1/this-node", nil)
		for _, route := range b.server.Routes() {
			if strings.Contains(route.Pattern, "/this-node/") {
				c.wants(t, code, route.Pattern, nil)
			}
		}
	}
	grant := map[string]string{"may-operate": "on"}
	adminToken := b.adminToken("users revoke policies")
	adminToken.wants(t, "not_allowed", "POST /v1/configs", wire.NewConfig{Group: "ops", Members: []string{"Echo"}, Settings: grant, Push: true, AdminPassword: "session"})
	adminToken.wants(t, "bad_request", "POST /v1/configs", wire.NewConfig{Group: "default", Settings: grant, DryRun: true})
	refusedAll(b.owner(), "policy")

	userToken := b.bearer(b.issue("all", "read send edit rooms map").Token)
	c := b.nodeOperators()
	refusedAll(userToken, "out_of_scope")
	refusedAll(adminToken, "operator_only")
	adminToken.wants(t, "not_allowed", "POST /v1/configs", wire.NewConfig{Group: "ops", Add: []string{aliceName}, Push: true, AdminPassword: "session"})
	for _, path := range []string{"clock", "hotspot", "backup", "wifi", "storage"} {
		c.wants(t, "bad_password", "POST /v1/this-node/"+path, map[string]string{"password": "not the password"})
	}

	b.mustPost("/v1/configs", wire.NewConfig{Group: "ops", Remove: []string{"Echo"}, Push: true, AdminPassword: adminPassword})
	wait.Until(t, "the open session to lose the right", func() bool { return errorCode(c.call("GET /v1/this-node", nil)) == "policy" })
}

func TestOnlyAnAdminOpensABackupFromThePhone(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	c := b.nodeOperators(aliceName)
	var ticket wire.NodeBackup
	c.must(t, "POST /v1/this-node/backup", wire.NewNodeBackup{Password: alicePassword}, &ticket)
	logInAs(t, b.server, persona{name: aliceName, kind: httpd.Member}).wants(t, "not_found", "GET "+ticket.Path, nil)
	file := c.must(t, "GET "+ticket.Path, nil, nil).Body.Bytes()

	const recoverRoute = "POST /v1/admin/backup/recover"
	request := wire.StorageRecovery{Request: strings.TrimSpace(string(file[bytes.LastIndexByte(file, ':')+1:])), AdminPassword: "session"}
	admin := logInAs(t, b.server, persona{kind: httpd.AdminPage})
	admin.wants(t, "type_password", recoverRoute, request)
	request.AdminPassword = adminPassword
	c.wants(t, "operator_only", recoverRoute, request)
	b.adminToken("users revoke policies").wants(t, "operator_only", recoverRoute, request)
	var answer wire.StorageRecovered
	admin.must(t, recoverRoute, request, &answer)
	if bytes.Contains(file, []byte(answer.Words)) {
		t.Error("got the passphrase in the file, want it only encrypted")
	}

	for password, want := range map[string]bool{alicePassword: false, answer.Words: true} {
		dir := filepath.Join(t.TempDir(), "node")
		result, err := board.Restore(t.Context(), board.Restoring{Dir: dir, File: bytes.NewReader(file), Password: deeplink.CanonicalPassword([]byte(password)), Salvage: true, Now: time.Now()})
		if (err == nil) != want || result.Damage != nil {
			t.Fatalf("restoring with %q: got error %v and damage %+v, want success %v", password, err, result.Damage, want)
		}
		if want && reopen(t, dir).ID() != b.home.ID() {
			t.Error("got another node from the backup, want the same")
		}
	}
}
