package node

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// A botNode hosts Alice, who is logged in, and a bot that has only a token.
type botNode struct {
	*running
	server     *api.Server
	alice, bot identity.UserID
	issued     wire.APIToken
}

func newBotNode(t *testing.T) *botNode {
	h, alice, _ := founded(t)
	b := &botNode{running: &running{t: t, home: h, cfg: onLoopback(t)}, alice: alice}
	b.start(func(*Node) {})
	b.must(b.ask("POST", "/v1/network/users", wire.NewUser{Name: "Echo", Here: true, Password: alicePassword, AdminPassword: adminPassword}, nil))
	var session struct {
		ID identity.UserID `json:"user_id"`
	}
	c := b.owner()
	c.must(t, "GET /v1/session", nil, &session)
	c.must(t, "DELETE /v1/session", nil, nil)
	b.bot, b.issued = session.ID, b.issue("echo", "send read")
	return b
}

func (b *botNode) start(change func(*Node)) {
	b.running = upWith(b.t, b.home, b.cfg, func(n *Node) { n.onServe = func(s *api.Server) { b.server = s }; change(n) })
	b.login(b.alice, alicePassword)
}

func (b *botNode) restart() {
	b.must(b.down())
	b.home = reopened(b.t, b.home)
	b.start(func(*Node) {})
}

// owner logs in to the bot's account with the password.
func (b *botNode) owner() *apiClient {
	return logInAs(b.t, b.server, persona{name: "Echo", kind: httpd.Member})
}

func (b *botNode) issue(label, scope string) (out wire.APIToken) {
	c := b.owner()
	c.must(b.t, "POST /v1/tokens", wire.NewAPIToken{Label: label, Scope: scope, Password: alicePassword}, &out)
	c.must(b.t, "DELETE /v1/session", nil, nil)
	return out
}

// bearer is a program on another machine.
func (b *botNode) bearer(token string) *apiClient {
	return &apiClient{b.server.Handler(), httpd.Anonymous, http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + token}}}
}

func (c *apiClient) wants(t *testing.T, code, pattern string, in any) {
	t.Helper()
	if w := c.call(pattern, in); errorCode(w) != code {
		t.Errorf("%s: got %d %s, want %q", pattern, w.Code, w.Body, code)
	}
}

func (b *botNode) wantSend(token, code string) {
	b.t.Helper()
	b.bearer(token).wants(b.t, code, "POST /v1/messages", map[string]string{"to": aliceName, "text": "hello"})
}

func TestA07UserTokenWritesUntilRevoked(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	token := b.issued.Token
	b.wantSend(token, "")
	b.wantSend(token+"a", "bad_token")
	if c := b.awaitCredentials(b.bot, "api_token device")[0]; c.Label != "echo" || c.Scope != "read send" || c.Used.IsZero() {
		t.Errorf("listed as %+v", c)
	}
	plain, w := httptest.NewRequest("GET", "http://localhost/v1/session", nil), httptest.NewRecorder()
	plain.Header = b.bearer(token).header
	if b.server.Handler().ServeHTTP(w, plain); errorCode(w) != "tls_required" {
		t.Errorf("over plain HTTP: %s", w.Body)
	}

	b.owner().must(t, "POST /v1/lock", nil, nil)
	b.wantSend(token, "locked")
	b.owner().must(t, "POST /v1/password", wire.NewPassword{Old: alicePassword, Password: bobPassword}, nil)
	b.wantSend(token, "")
	b.restart()
	b.wantSend(token, "")

	stream, err := (&wire.Client{HTTP: b.http, Token: token}).Send(t.Context(), wire.Request{Method: "GET", Path: "/v1/events"})
	b.must(err)
	defer stream.Body.Close()
	b.must(b.ask("DELETE", "/v1/accounts/Echo/credentials/"+b.issued.ID, nil, nil))
	_, err = io.ReadAll(stream.Body) // returns only when the node ends the stream
	b.must(err)
	b.wantSend(token, "bad_token")
	b.restart()
	b.wantSend(token, "bad_token")
}

func TestSignOutAndNewKeysEndAPITokens(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	for i, end := range []func(){
		func() { b.owner().must(t, "DELETE /v1/credentials", nil, nil) },
		func() {
			_, err := b.redeem(b.code("Echo").Code, alicePassword, true)
			b.must(err)
		},
		func() {
			b.must(b.ask("POST", "/v1/admin/signout", wire.AdminAct{Who: "Echo", AdminPassword: adminPassword}, nil))
		},
	} {
		c := b.bearer(b.issue(fmt.Sprint("token ", i), "read").Token)
		c.must(t, "GET /v1/conversations", nil, nil)
		end()
		wait.Until(t, "the token to end", func() bool { return errorCode(c.call("GET /v1/conversations", nil)) == "bad_token" })
	}
}

func TestUserTokensStayInScope(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	for scope, patterns := range httpd.UserScopes {
		c := b.bearer(b.issue(scope, scope).Token)
		var admitted []string
		for _, route := range b.server.Routes() {
			if code := errorCode(c.call(route.Pattern, nil)); !route.Audience.Has(httpd.Anonymous) && code != "out_of_scope" && code != "operator_only" {
				admitted = append(admitted, route.Pattern)
			}
		}
		want := slices.Concat(patterns, httpd.Unscoped)
		slices.Sort(want)
		if slices.Sort(admitted); !slices.Equal(admitted, want) {
			t.Errorf("%s reaches %q, want %q", scope, admitted, want)
		}
	}
	all := b.bearer(b.issue("all", strings.Join(slices.Collect(maps.Keys(httpd.UserScopes)), " ")).Token)
	for _, pattern := range []string{"POST /v1/tokens", "POST /v1/password", "POST /v1/linking/code", "GET /v1/keep", "DELETE /v1/credentials"} {
		all.wants(t, "out_of_scope", pattern, nil)
	}

	owner := b.owner()
	for _, c := range [][4]string{
		{"bad_password", "new", "read", bobPassword}, {"bad_request", "new", "", alicePassword}, {"bad_request", "new", "read users", alicePassword},
		{"bad_request", "a\nb", "read", alicePassword}, {"wrong_state", "echo", "read", alicePassword},
		{"", "eighth", "read", alicePassword}, {"wrong_state", "ninth", "read", alicePassword},
	} {
		owner.wants(t, c[0], "POST /v1/tokens", wire.NewAPIToken{Label: c[1], Scope: c[2], Password: c[3]})
	}

	path := b.home.Path("tokens", b.issued.ID)
	stored := readFile(t, path)
	if bytes.Contains(stored, []byte(b.issued.Token[20:])) {
		t.Error("the node stores the token")
	}
	b.must(os.WriteFile(path, bytes.Replace(stored, []byte("read send"), []byte("map read send"), 1), 0o600))
	b.wantSend(b.issued.Token, "bad_token")
}

func TestA07AdminTokenWritesInScope(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	page := logInAs(t, b.server, persona{kind: httpd.AdminPage})
	page.wants(t, "type_password", "POST /v1/admin/tokens", wire.AdminAct{Label: "a", Scope: "users", AdminPassword: "session"})
	page.wants(t, "bad_request", "POST /v1/admin/tokens", wire.AdminAct{Label: "a", Scope: "send", AdminPassword: adminPassword})
	tokens := map[string]string{}
	for scope := range httpd.AdminScopes {
		var made wire.AdminToken
		page.must(t, "POST /v1/admin/tokens", wire.AdminAct{Label: scope, Scope: scope, AdminPassword: adminPassword}, &made)
		tokens[scope] = made.Token
	}
	b.restart()
	for scope, token := range tokens {
		for _, route := range b.server.Routes() {
			code := errorCode(b.bearer(token).call(route.Pattern, nil))
			want := route.Audience.Has(httpd.AdminToken) || httpd.AdminScopes.Of(route.Pattern) == scope || strings.HasSuffix(route.Pattern, "/v1/admin/session")
			if got := code != "out_of_scope" && code != "operator_only"; got != want {
				t.Errorf("%s with scope %s: %q", route.Pattern, scope, code)
			}
		}
	}
	users, dora := b.bearer(tokens["users"]), wire.NewUser{Name: "Dora", Here: true, Password: alicePassword, AdminPassword: adminPassword}
	users.wants(t, "bad_password", "POST /v1/network/users", dora) // not even a right guess is confirmed
	dora.AdminPassword = "session"
	users.must(t, "POST /v1/network/users", dora, nil)
	b.bearer(tokens["policies"]).must(t, "POST /v1/configs", wire.NewConfig{
		Group: "quiet", Members: []string{"Dora"}, Settings: map[string]string{"typing": "off"}, Push: true, AdminPassword: "session",
	}, nil)
	b.bearer(tokens["revoke"]).must(t, "POST /v1/network/revocations", wire.AdminCall{Kind: "user", Who: "Echo", AdminPassword: "session"}, nil)
	b.wantSend(b.issued.Token, "revoked")

	var log wire.AdminRecord
	users.must(t, "GET /v1/admin/record", nil, &log)
	if !slices.ContainsFunc(log.Acts, func(a wire.NotedAct) bool {
		return a.Via == "token" && a.From == "users" && a.Refused == "" && slices.Contains(a.About, "Dora")
	}) {
		t.Errorf("the audit log is %+v", log.Acts)
	}
	b.must(b.ask("POST", "/v1/admin/tokens/revoke", wire.AdminAct{Label: "users", AdminPassword: adminPassword}, nil))
	users.wants(t, "no_admin_session", "POST /v1/network/users", dora)
}

func TestAPITokenRenewsItsDevice(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	for _, days := range []time.Duration{70, 140} { // a device lasts 90
		b.must(b.down())
		b.home = reopened(t, b.home)
		b.start(later(days * 24 * time.Hour))
		b.arrivals("")
		b.awaitState(b.send(b.bot, "still there?").ID, "delivered")
		var reply sentMessage
		b.bearer(b.issued.Token).must(t, "POST /v1/messages", map[string]string{"to": aliceName, "text": "yes"}, &reply)
		b.token = b.issued.Token
		b.awaitState(reply.ID, "delivered")
	}
}
