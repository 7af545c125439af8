package node

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/warden/wardentest"
	"outrider/store/keep"
)

// harden sets the given options too, and waits until they are in force.
func (r *running) harden(options ...string) {
	r.t.Helper()
	settings := map[string]string{"hardened": "on"}
	for pair := range slices.Chunk(options, 2) {
		settings[pair[0]] = pair[1]
	}
	r.setOptions(settings)
	r.awaitOption("hardened")
}

func (r *running) awaitOption(name string) {
	r.t.Helper()
	wait.Until(r.t, "the option "+name, func() bool {
		var p struct {
			Switches struct{ Settings map[string]any }
		}
		return r.ask("GET", "/v1/policy", nil, &p) == nil && p.Switches.Settings[name] != nil
	})
}

func (b *botNode) adminToken(scope string) *apiClient {
	var made wire.AdminToken
	b.must(b.ask("POST", "/v1/admin/tokens", wire.AdminAct{Label: "for " + scope, Scope: scope, AdminPassword: adminPassword}, &made))
	return b.bearer(made.Token)
}

func TestHardenedTokensReachNoMailOrKeys(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	token := b.adminToken("users policies")
	b.harden()
	for _, group := range []wire.NewConfig{{Group: "staff", Rooms: []string{"Plans"}}, {Group: "risk", Settings: map[string]string{"erase-after": "3"}}} {
		group.Push, group.AdminPassword = true, adminPassword
		b.mustPost("/v1/configs", group)
	}
	set := func(name, value string) wire.NewConfig {
		return wire.NewConfig{Group: "default", Settings: map[string]string{name: value}}
	}
	for code, requests := range map[string][]wire.NewConfig{
		"": {set("video", "off"), {Group: "quiet", Members: []string{"Echo"}, Settings: map[string]string{"typing": "off"}}},
		"not_allowed": {
			set("hardened", "off"), set("erase-after", "3"), set("bots-read", "on"), set("sso-provider", "https://id.example a"),
			{Group: "default", Withdraw: true}, {Group: "default", Compliance: new("Echo")}, {Group: "new", Compliance: new("Echo")},
			{Group: "staff", Add: []string{"Echo"}}, {Group: "staff", Rooms: []string{"Other"}}, {Group: "risk", Add: []string{"Echo"}},
		},
	} {
		for _, q := range requests {
			q.Push, q.AdminPassword = true, "session"
			token.wants(t, code, "POST /v1/configs", q)
		}
	}
	invite := wire.NewUser{Name: "Dora", Addrs: []string{"127.0.0.1"}, AdminPassword: "session"}
	token.wants(t, "", "POST /v1/network/users", invite)
	invite.Name, invite.Again = "Echo", true
	token.wants(t, "not_allowed", "POST /v1/network/users", invite)

	bot := b.bearer(b.issue("rooms", "rooms read").Token)
	for _, pattern := range httpd.RoomAccess {
		bot.wants(t, "not_allowed", pattern, nil)
	}
	bot.wants(t, "", "GET /v1/conversations", nil)
	b.mustPost("/v1/configs", wire.NewConfig{Group: "default", Compliance: new("Echo"), Push: true, AdminPassword: adminPassword})
	wait.Until(t, "the archive user's token to be refused", func() bool { return errorCode(bot.call("GET /v1/conversations", nil)) == "not_allowed" })

	var second wire.NewSecond
	b.must(b.ask("POST", "/v1/admin/second/begin", wire.AdminAct{AdminPassword: adminPassword}, &second))
	now := time.Now()
	b.mustPost("/v1/admin/second/confirm", wire.AdminAct{AdminPassword: adminPassword, Code: wardentest.Code(second.Secret, now), Time: wire.At(now)})
	token.wants(t, "no_admin_session", "GET /v1/admin/record", nil)
}

func TestHardenedCredentialsExpire(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	b.cfg = withBridge(t)
	after := func(days time.Duration) {
		b.must(b.down())
		b.home = reopened(t, b.home)
		b.start(later(days * 24 * time.Hour))
	}
	after(0)
	b.harden()
	unused, monitor := b.issue("unused", "send"), b.adminToken("")
	cert := b.takCertificate(b.bot, alicePassword)
	b.awaitCredentials(b.bot, "api_token api_token tak device")
	after(25)
	b.wantSend(b.issued.Token, "")
	if !b.owner().sees(t, "GET /v1/users", "expiring") {
		t.Error("got no announcement five days before the expiry, want one")
	}
	after(35)
	b.wantSend(b.issued.Token, "")
	b.wantSend(unused.Token, "bad_token")
	b.wantAdmitted(cert, false)
	monitor.handler = b.server.Handler()
	monitor.wants(t, "no_admin_session", "GET /v1/admin/record", nil)
	b.awaitCredentials(b.bot, "api_token device")
}

func TestANewPasswordEndsEverything(t *testing.T) {
	t.Parallel()
	s, a, b := linkingNodes(t)
	setUp := func(password string) {
		var code wire.LinkCode
		a.must(a.ask("POST", "/v1/linking/code", wire.NewLinkCode{Password: password}, &code))
		b.must(b.link(code.Code, password))
		a.must(a.ask("POST", "/v1/tokens", wire.NewAPIToken{Label: "script", Scope: "read", Password: password}, nil))
		a.must(a.ask("POST", "/v1/recovery", wire.Password{Password: password}, nil))
		a.awaitCredentials(s.alice, "token api_token recovery device device")
	}
	change := func(q wire.NewPassword, remaining string) {
		t.Helper()
		a.must(a.ask("POST", "/v1/password", q, nil))
		a.awaitCredentials(s.alice, remaining)
	}
	setUp(alicePassword)
	var own wire.Credentials
	b.must(b.ask("GET", "/v1/credentials", nil, &own))
	if !slices.ContainsFunc(own.Credentials, func(c wire.Credential) bool { return c.Linked && c.Label != "" }) {
		t.Errorf("got %+v, want the home device with its node's name", own)
	}
	change(wire.NewPassword{Old: alicePassword, Password: bobPassword}, "token api_token recovery device device")
	change(wire.NewPassword{Old: bobPassword, Password: alicePassword, EndAll: true}, "token recovery device")
	b.awaitCredentials(s.alice, "token device")
	a.harden()
	setUp(alicePassword)
	change(wire.NewPassword{Old: alicePassword, Password: bobPassword}, "token device")
}

func TestNewCredentialsAreAnnounced(t *testing.T) {
	t.Parallel()
	s, a, b := linkingNodes(t)
	var list wire.Users
	wantAnnounced := func(r *running, want string) {
		t.Helper()
		list = wire.Users{}
		r.must(r.ask("GET", "/v1/users", nil, &list))
		var got []string
		for _, n := range list.Announcements {
			if n.Contact != nil {
				n.Kind += " of " + n.Contact.Name
			}
			got = append(got, n.Kind)
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("announced %q, want %q", got, want)
		}
	}
	wantAnnounced(b, "")
	bob := b.token
	fingerprint := list.Users[slices.IndexFunc(list.Users, func(u wire.User) bool { return u.ID == s.alice.String() })].Fingerprint
	verify := func(verified bool) {
		b.must(b.ask("POST", "/v1/users/"+s.alice.String()+"/key", wire.Trust{Fingerprint: fingerprint, Verified: &verified}, nil))
	}
	verify(true)
	a.must(a.ask("POST", "/v1/tokens", wire.NewAPIToken{Label: "script", Scope: "read", Password: alicePassword}, nil))
	b.must(b.link(a.linkCode(), alicePassword))
	a.awaitCredentials(s.alice, "token api_token device device")
	wantAnnounced(a, "api_token, device")
	wantAnnounced(a, "api_token, device") // reading does not dismiss them
	wantAnnounced(b, "")                  // Alice on the new node
	b.token = bob
	wantAnnounced(b, "device of "+aliceName)
	verify(false)
	wantAnnounced(b, "")
	verify(true)
	wantAnnounced(b, "")
}

func TestASendOnlyTokenHoldsNoKey(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	keyless := func(app wire.APIToken) bool {
		b.awaitCredentials(b.bot, "api_token phone_app phone_app device")
		raw, _ := os.ReadFile(b.home.Path("tokens", app.ID)) // missing for a moment while its keys are erased
		return bytes.Contains(raw, []byte(`"keys":null`)) && !keep.Exists(b.home.Path("tokens", app.ID+".heir"))
	}
	sendOnly, released := b.connect(wire.NewApp{App: "traccar", SendOnly: true}), b.connect(wire.NewApp{App: "traccar"})
	if got, want := [2]bool{keyless(sendOnly), keyless(released)}, [2]bool{true, false}; got != want {
		t.Errorf("without keys: %v, want %v", got, want)
	}
	b.harden()
	wait.Until(t, "the earlier token to lose its keys", func() bool { return keyless(released) })
	apps := []wire.APIToken{sendOnly, released, b.connect(wire.NewApp{App: "traccar"})}
	alarms := func(code string) {
		t.Helper()
		for _, app := range apps {
			b.phone("").wants(t, code, "POST /v1/traccar/"+app.Token+"?lat=47&lon=7&alarm=sos", nil)
		}
	}
	alarms("")
	owner := b.owner()
	wait.Until(t, "the emergency", func() bool { return len(owner.objects(t)) > 0 })
	alarms("")
	if got := len(owner.objects(t)); got != 1 {
		t.Errorf("got %d emergencies, want 1", got)
	}
	owner.must(t, "DELETE /v1/session", nil, nil)
	alarms("")
}

func TestEveryPasswordCheckCounts(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	b.setOptions(map[string]string{"lockout-after": "3"})
	b.awaitOption("lockout-after")
	c := b.owner()
	for _, try := range [][2]string{{bobPassword, "bad_password"}, {alicePassword, "locked_out"}} {
		password, code := try[0], try[1]
		c.wants(t, code, "POST /v1/recovery", wire.Password{Password: password})
		c.wants(t, code, "POST /v1/password", wire.NewPassword{Old: password, Password: carolPassword})
		c.wants(t, code, "POST /v1/linking/code", wire.NewLinkCode{Password: password})
	}
}

func TestOnlyEnrolledClientsEraseInAHardenedNetwork(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	b.harden("erase-after", "3")
	right, wrong := wire.Login{User: "Echo", Password: alicePassword}, wire.Login{User: "Echo", Password: bobPassword}
	for range 3 {
		b.phone(httpd.BrowserCookie+"=invented").wants(t, "bad_password", "POST /v1/session", wrong)
	}
	b.restart() // ends the delay between guesses
	b.phone("").wants(t, "locked_out", "POST /v1/session", right)
	b.must(b.suspension("resume", "Echo"))

	mark := b.phone("").must(t, "POST /v1/session", right, nil).Result().Cookies()[1]
	inSession := b.owner()
	b.phone(mark.Name+"="+mark.Value).wants(t, "bad_password", "POST /v1/session", wrong)
	wantCode(t, b.tryPassword("Echo", bobPassword), "bad_password")
	inSession.wants(t, "bad_password", "POST /v1/recovery", wire.Password{Password: bobPassword})
	b.phone("").wants(t, "keys_erased", "POST /v1/session", right)
}

func TestTheAdminPasswordChanges(t *testing.T) {
	t.Parallel()
	const route = "POST /v1/admin/password"
	b := newBotNode(t)
	token := b.adminToken("users")
	page, operator := logInAs(t, b.server, persona{kind: httpd.AdminPage}), logInAs(t, b.server, persona{kind: httpd.Operator})
	page.wants(t, "type_password", route, wire.NewAdminPassword{AdminPassword: "session", Password: carolPassword})
	operator.wants(t, "bad_password", route, wire.NewAdminPassword{AdminPassword: bobPassword, Password: carolPassword})
	operator.wants(t, "weak_password", route, wire.NewAdminPassword{AdminPassword: adminPassword, Password: "short"})
	token.wants(t, "", "GET /v1/admin/record", nil)

	operator.wants(t, "", route, wire.NewAdminPassword{AdminPassword: adminPassword, Password: carolPassword})
	token.wants(t, "no_admin_session", "GET /v1/admin/record", nil)
	page.wants(t, "no_admin_session", "GET /v1/admin/record", nil)
	operator.wants(t, "bad_password", "POST /v1/network/renew", wire.AdminCall{AdminPassword: adminPassword})
	operator.wants(t, "", "POST /v1/network/sheet", wire.AdminCall{AdminPassword: carolPassword}) // the root key is still there
}
