package node

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/tier"
	"outrider/field-tests/wait"
	"outrider/node/api"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// A persona is one kind of caller.
type persona struct {
	name string
	kind httpd.Audience
	off  string // the policy option that is off for this user
}

var hostedPersonas = []persona{
	{"member", httpd.Member, ""},
	{"guest", httpd.Guest, ""},
	{"blocked", httpd.Blocked, "guests"},
	{"revoked", httpd.Revoked, ""},
	{"no-files", httpd.Member, "files"},
	{"no-location", httpd.Member, "location"},
	{"no-map", httpd.Guest, "map"},
	{"no-audio", httpd.Member, "audio"},
	{"no-video", httpd.Member, "video"},
	{"no-typing", httpd.Member, "typing"},
	{"no-atak", httpd.Member, "atak"},
	{"no-guests", httpd.Member, "guests"},
	{"no-operate", httpd.Member, "may-operate"},
}

var otherPersonas = []persona{
	{"anonymous", httpd.Anonymous, ""},
	{"loopback", httpd.Loopback, ""},
	{"admin", httpd.AdminPage, ""},
	{"token", httpd.AdminToken, ""},
	{"operator", httpd.Operator, ""},
	{"blocked", httpd.Operator | httpd.Blocked, "guests"},
	{"no-files", httpd.Operator | httpd.Member, "files"},
}

// A real node hosts every kind of user. They get their credentials first and their restrictions
// afterwards, so a credential must not outlast what it was issued for.
func TestEveryRouteAsEveryCaller(t *testing.T) {
	tier.Slow(t)
	cfg := withBridge(t)
	cfg.ATAK.ListenEnroll = freeAddr(t)
	node, server := upWithAPI(t, cfg)
	operator := logInAs(t, server, persona{kind: httpd.Operator})
	clients, devices := map[string]*apiClient{}, map[string]takDevice{}
	for _, p := range hostedPersonas {
		user := wire.NewUser{Name: p.name, Here: true, Password: alicePassword, AdminPassword: adminPassword}
		if p.kind.Has(httpd.Guest | httpd.Blocked) {
			user.Roles = []string{"guest"}
		}
		operator.must(t, "POST /v1/network/users", user, nil)
		clients[p.name] = logInAs(t, server, p)
		devices[p.name] = newTAKDevice(t, node, clients[p.name])
	}
	clients["member"].must(t, "POST /v1/rooms", map[string]any{"title": "Ops", "members": []string{"blocked", "no-files"}}, nil)
	wait.Until(t, "the guest to see the room's members", func() bool { return clients["blocked"].sees(t, "GET /v1/rooms", "no-files") })
	for _, p := range hostedPersonas {
		settings := map[string]string{"may-operate": "on"} // also for guests, who must gain nothing by it
		if p.off != "" {
			settings[p.off] = "off"
		}
		operator.must(t, "POST /v1/configs", wire.NewConfig{Group: p.name, Members: []string{p.name}, Settings: settings, Push: true, AdminPassword: adminPassword}, nil)
		wait.Until(t, "the policy", func() bool { return clients[p.name].sees(t, "GET /v1/policy", p.name) })
	}
	operator.must(t, "POST /v1/network/revocations", wire.AdminCall{Kind: "user", Who: "revoked", AdminPassword: adminPassword}, nil)

	t.Run("disclosure", func(t *testing.T) { checkDisclosure(t, clients) })
	t.Run("TAK/anonymous", func(t *testing.T) { takDevice{node: node}.walk(t, persona{kind: httpd.Anonymous}) })
	for _, p := range hostedPersonas {
		t.Run("TAK/"+p.name, func(t *testing.T) { devices[p.name].walk(t, p) })
	}
	spec := loadSpec(t, server)
	for _, p := range slices.Concat(hostedPersonas, otherPersonas) {
		t.Run("API/"+p.name, func(t *testing.T) { walkAPI(t, server, spec, p) })
	}
}

// onlyPublicNames matches the login screen of a network whose admins have published nothing.
var onlyPublicNames = regexp.MustCompile(`^{"network":"[^"]+","node":"[0-9a-z]+"}\s*$`)

// accessCodes are the errors with which a caller is turned away.
var accessCodes = []string{"no_session", "operator_only", "not_allowed", "policy", "revoked"}

func walkAPI(t *testing.T, server *api.Server, spec *apiSpec, p persona) {
	c := logInAs(t, server, p)
	for _, route := range server.Routes() {
		needs := switchNames(route, false)
		for _, option := range needs {
			if !slices.ContainsFunc(hostedPersonas, func(p persona) bool { return p.off == option }) {
				t.Errorf("%s needs %s, which is off for no persona", route.Pattern, option)
			}
		}
		want := route.Audience.Has(p.kind) && !slices.Contains(needs, p.off) || route.Audience.Has(p.kind&httpd.Operator)
		adminSession := strings.HasSuffix(route.Pattern, " /v1/admin/session")
		if route.Audience == httpd.Public {
			want = adminSession || !p.kind.Has(httpd.AdminPage|httpd.AdminToken)
		}
		w := c.call(route.Pattern, nil)
		spec.check(t, route.Pattern, w)
		if got := !slices.Contains(accessCodes, errorCode(w)); got != want || w.Code == http.StatusInternalServerError {
			t.Errorf("%s: admitted %v, want %v: %d %s", route.Pattern, got, want, w.Code, w.Body)
		}
		if w.Code == http.StatusUnauthorized && want && route.Audience != httpd.Public && errorCode(w) != "bad_password" {
			t.Fatalf("%s: the walk has lost its session: %s", route.Pattern, w.Body)
		}
		if w.Code >= 400 || strings.HasPrefix(route.Pattern, "OPTIONS ") {
			continue
		}
		bareLogin := route.Pattern == "GET /v1/login" && onlyPublicNames.MatchString(w.Body.String())
		if p.kind == httpd.Anonymous && !bareLogin {
			t.Errorf("%s succeeds without any secret", route.Pattern)
		}
		if !strings.HasPrefix(route.Pattern, "GET ") { // it may have ended the session
			c = logInAs(t, server, p)
		}
	}
}

// checkDisclosure takes nothing from the route table, so it also fails if the table is wrong.
func checkDisclosure(t *testing.T, clients map[string]*apiClient) {
	const outsiders = "guest blocked revoked"
	for _, c := range []struct{ call, body, refused string }{
		{"GET /v1/position", "", outsiders + " no-location"},
		{"POST /v1/locations", `{"to":"member","here":true}`, outsiders + " no-location"},
		{"POST /v1/locations/live", `{"to":"member","for_s":600}`, outsiders + " no-location"},
		{"GET /v1/this-node", "", outsiders + " no-operate"},
		{"GET /v1/this-node/log", "", outsiders + " no-operate"},
		{"GET /v1/peers", "", outsiders},
		{"POST /v1/linking/code", "", outsiders},
		{"GET /v1/links", "", outsiders},
		{"GET /v1/contacts", "", outsiders},
		{"GET /v1/core", "", outsiders},
		{"GET /v1/cameras", "", outsiders + " no-video"},
		{"GET /v1/maps", "", "blocked revoked no-map no-location"},
		{"GET /v1/maps/area.pmtiles", "", "blocked revoked no-map no-location"},
		{"POST /v1/maps/area.pmtiles", "", outsiders + " no-files"},
		{"POST /v1/maps/area.pmtiles/share", "", "blocked revoked no-map no-location no-files"},
		{"POST /v1/uploads/part?size=1&at=0", "", "blocked revoked no-files"},
		{"GET /v1/rooms/security-groups", "", outsiders},
		{"POST /v1/rooms", `{"title":"Roll call","security_groups":["no-video"]}`, outsiders},
	} {
		var body any
		if c.body != "" {
			body = json.RawMessage(c.body)
		}
		for _, name := range append(strings.Fields(c.refused), "member") {
			if w := clients[name].call(c.call, body); (w.Code == http.StatusForbidden) == (name == "member") {
				t.Errorf("%s as %s: %d %s", c.call, name, w.Code, w.Body)
			}
		}
	}
	for _, c := range []struct {
		who, call, whom string
		want            bool
	}{
		{"member", "GET /v1/users", "no-guests", true},
		{"guest", "GET /v1/users", "no-files", true},
		{"guest", "GET /v1/users", "no-guests", false},
		{"blocked", "GET /v1/users", "no-files", false},
		{"revoked", "GET /v1/users", "no-files", false},
		{"blocked", "GET /v1/rooms", "Ops", true},
		{"blocked", "GET /v1/rooms", "no-files", false},
	} {
		if got := clients[c.who].sees(t, c.call, c.whom); got != c.want {
			t.Errorf("%s as %s names %s: %v", c.call, c.who, c.whom, got)
		}
	}
}

// An apiClient calls the node's handler directly, so that it can appear to be on another machine.
type apiClient struct {
	handler http.Handler
	kind    httpd.Audience
	header  http.Header
}

func logInAs(t *testing.T, server *api.Server, p persona) *apiClient {
	t.Helper()
	c := &apiClient{server.Handler(), p.kind, http.Header{"Content-Type": {"application/json"}, "X-Outrider": {"1"}}}
	var session struct{ Token string }
	switch {
	case p.kind == httpd.AdminPage:
		c.header.Set("Origin", "https://localhost")
		cookie := c.must(t, "POST /v1/admin/session", wire.AdminAct{AdminPassword: adminPassword}, &session).Result().Cookies()[0]
		c.header.Set("Cookie", cookie.Name+"="+cookie.Value)
		c.header.Set(wire.AdminHeader, session.Token)
	case p.kind == httpd.AdminToken:
		logInAs(t, server, persona{kind: httpd.Operator}).must(t, "POST /v1/admin/tokens", wire.AdminAct{Label: "monitor", AdminPassword: adminPassword}, &session)
		c.header.Set("Authorization", "Bearer "+session.Token)
	case p.kind.Has(httpd.Users):
		c.must(t, "POST /v1/session", wire.Login{User: p.name, Password: alicePassword}, &session)
		c.header.Set("Authorization", "Bearer "+session.Token)
	}
	return c
}

var pathWildcard = regexp.MustCompile(`\{\w+\}`)

// requestFor returns a method and a path that match a pattern.
func requestFor(pattern string) (method, path string) {
	method, path, ok := strings.Cut(pathWildcard.ReplaceAllString(pattern, "x"), " ")
	if !ok {
		return http.MethodGet, method
	}
	return method, path
}

func (c *apiClient) call(pattern string, in any) *httptest.ResponseRecorder {
	ctx, hangUp := context.WithCancel(listen.Visitor{Operator: c.kind.Has(httpd.Operator)}.With(context.Background()))
	defer hangUp()
	var body []byte
	if in != nil {
		body = httpd.Encode(in)
	}
	method, path := requestFor(pattern)
	r := httptest.NewRequestWithContext(ctx, method, "https://localhost"+path, bytes.NewReader(body))
	r.Header = c.header.Clone()
	if c.kind == httpd.Loopback {
		r.RemoteAddr = "127.0.0.1:1"
	}
	w := httptest.NewRecorder()
	c.handler.ServeHTTP(untilFlush{w, hangUp}, r)
	return w
}

// untilFlush ends a streamed response as soon as it has begun.
type untilFlush struct {
	http.ResponseWriter
	hangUp func()
}

func (u untilFlush) Flush() { u.hangUp() }

func (c *apiClient) must(t *testing.T, pattern string, in, out any) *httptest.ResponseRecorder {
	t.Helper()
	w := c.call(pattern, in)
	if w.Code >= 400 || out != nil && json.Unmarshal(w.Body.Bytes(), out) != nil {
		t.Fatalf("%s: %d %s", pattern, w.Code, w.Body)
	}
	return w
}

func (c *apiClient) sees(t *testing.T, pattern, text string) bool {
	t.Helper()
	return strings.Contains(c.must(t, pattern, nil, nil).Body.String(), `"`+text+`"`)
}

func errorCode(w *httptest.ResponseRecorder) string {
	var failed wire.Failed
	if w.Code < 400 || json.Unmarshal(w.Body.Bytes(), &failed) != nil {
		return ""
	}
	return failed.Error.Code
}
