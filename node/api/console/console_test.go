package console_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/api"
	"outrider/node/api/console"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/warden"
	"outrider/node/warden/wardentest"
)

const password = "the admin's long password"

// A bench is the interface of a node with an admin's key, asked without a network.
type bench struct {
	console.Office
	t       *testing.T
	home    *home.Home
	handler http.Handler
	now     time.Time
	removed bool
}

func (b *bench) Key(ctx context.Context, password []byte) (home.Signer, error) {
	return admin.Of(b.home).Open(ctx, password)
}

func (b *bench) SignOut(ctx context.Context, who string, password []byte) (wire.SignedOut, error) {
	_, err := b.Key(ctx, password)
	return wire.SignedOut{Name: who}, err
}
func (b *bench) KeyRevoked(identity.PublicKey) bool   { return false }
func (b *bench) Removed(identity.Certificate) bool    { return b.removed }
func (b *bench) SignOuts() map[identity.UserID]uint64 { return nil }
func (b *bench) Changed() <-chan struct{}             { return nil }

func newBench(t *testing.T) *bench {
	home.SealAtFloor()
	h, err := home.Init(t.TempDir())
	if err == nil {
		t.Cleanup(func() { h.Close() })
		_, err = admin.Of(h).CreateNetwork(t.Context(), "eagle", identity.PresetStandard, []byte(password))
	}
	if err != nil {
		t.Fatal(err)
	}
	b := &bench{t: t, home: h, now: time.Now()}
	now := func() time.Time { return b.now }
	b.handler = api.New(api.Config{Now: now, Features: []api.Feature{
		api.ServeConsole(console.Deps{Home: h, Office: b, Roster: b, Now: now, Log: slog.New(slog.DiscardHandler)}),
	}}).Handler()
	return b
}

// A visitor is a browser at an address, or the socket.
type visitor struct {
	*bench
	from          string // empty: the socket
	plain         bool
	cookie, token string
}

func (b *bench) at(address string) *visitor { return &visitor{bench: b, from: address + ":1"} }

// call returns the code of the error, or "" and the answer. Headers come as name and value; an empty one is left out.
func (v *visitor) call(call string, in any, headers ...string) (code string, w *httptest.ResponseRecorder) {
	method, path, _ := strings.Cut(call, " ")
	origin := map[bool]string{true: "http://localhost", false: "https://localhost"}[v.plain]
	body, _ := json.Marshal(in)
	r := httptest.NewRequest(method, origin+path, strings.NewReader(string(body)))
	if v.from == "" {
		r = r.WithContext(listen.Visitor{Operator: true}.With(r.Context()))
		origin = ""
	} else if r.RemoteAddr = v.from; !v.plain {
		r.TLS = &tls.ConnectionState{}
	}
	headers = append([]string{"Content-Type", "application/json", "X-Outrider", "1", "Origin", origin, "Cookie", v.cookie, wire.AdminHeader, v.token}, headers...)
	for ; len(headers) > 0; headers = headers[2:] {
		if r.Header.Del(headers[0]); headers[1] != "" {
			r.Header.Set(headers[0], headers[1])
		}
	}
	w = httptest.NewRecorder()
	v.handler.ServeHTTP(w, r)
	if w.Code >= 400 {
		code = wire.ReadError(w.Result()).Code
	}
	return code, w
}

func (v *visitor) wants(want, call string, in any, headers ...string) *httptest.ResponseRecorder {
	v.t.Helper()
	code, w := v.call(call, in, headers...)
	if code != want {
		v.t.Fatalf("%s from %q with %q: %q, want %q\n%s", call, v.from, headers, code, want, w.Body)
	}
	return w
}

func answer[T any](t *testing.T, w *httptest.ResponseRecorder) (out T) {
	t.Helper()
	if err := json.Unmarshal(w.Body.Bytes(), &out); err != nil {
		t.Fatal(err)
	}
	return out
}

const (
	login   = "POST /v1/admin/session"
	signOut = "POST /v1/admin/signout"
	record  = "GET /v1/admin/record"
)

var (
	typed     = wire.AdminAct{AdminPassword: password}
	mistyped  = wire.AdminAct{AdminPassword: "another password"}
	bySession = wire.AdminAct{AdminPassword: warden.StandIn, Who: "Anna Haas"}
)

func (v *visitor) login(headers ...string) *visitor {
	v.t.Helper()
	w := v.wants("", login, typed, headers...)
	c := w.Result().Cookies()[0]
	if !c.HttpOnly || c.SameSite != http.SameSiteStrictMode || c.Secure == v.plain {
		v.t.Errorf("the cookie is %v", c)
	}
	v.cookie, v.token = c.Name+"="+c.Value, answer[wire.AdminSession](v.t, w).Token
	return v
}

func TestA01OnlyTheAdminsOwnPageGetsIn(t *testing.T) {
	b := newBench(t)
	afar := b.at("192.0.2.7")
	afar.wants("operator_only", signOut, typed)
	afar.plain = true
	afar.wants("tls_required", login, typed)
	afar.plain = false
	afar.wants("missing_header", login, typed, "X-Outrider", "")
	afar.login().wants("", signOut, bySession)

	afar.wants("no_admin_session", record, nil, "Cookie", "")
	afar.wants("operator_only", record, nil, wire.AdminHeader, "")
	afar.wants("no_admin_session", record, nil, wire.AdminHeader, "guessed")
	afar.wants("missing_header", signOut, bySession, "Origin", "")
	afar.wants("forbidden", signOut, bySession, "Origin", "https://other.example")
	afar.wants("forbidden", record, nil, "Sec-Fetch-Site", "same-site")
	for _, call := range []string{"GET /v1/conversations", "POST /v1/lock/all"} {
		afar.wants("operator_only", call, nil)
	}
	afar.wants("no_session", "GET /v1/conversations", nil, wire.AdminHeader, "")
	afar.wants("type_password", "POST /v1/admin/second/end", bySession)
	(&visitor{bench: b}).wants("bad_password", signOut, bySession)
	afar.plain = true
	afar.wants("tls_required", record, nil)

	here := b.at("127.0.0.1")
	here.plain = true
	here.login().wants("", record, nil)
	b.removed = true
	here.wants("no_admin_session", record, nil)
	here.wants("not_allowed", login, typed)
}

func TestA02OneSessionThatEnds(t *testing.T) {
	b := newBench(t)
	first, second := b.at("192.0.2.7").login(), b.at("192.0.2.8").login()
	first.wants("no_admin_session", record, nil)
	for minutes := 7; minutes < 15; minutes += 7 { // asking is no input
		b.now = b.now.Add(7 * time.Minute)
		second.wants("", record, nil, "Outrider-Idle", fmt.Sprint(minutes*60))
	}
	b.now = b.now.Add(time.Minute)
	second.wants("no_admin_session", record, nil)

	first.login()
	for range 47 {
		b.now = b.now.Add(10 * time.Minute)
		first.wants("", signOut, bySession)
	}
	b.now = b.now.Add(10 * time.Minute)
	first.wants("no_admin_session", record, nil)

	first.login().wants("", "DELETE /v1/admin/session", nil)
	first.wants("no_admin_session", record, nil)
	first.login()
	(&visitor{bench: b}).wants("", "DELETE /v1/admin/session", nil)
	first.wants("no_admin_session", record, nil)
}

func TestA05TheOwnerEndsEveryLockout(t *testing.T) {
	b := newBench(t)
	socket := &visitor{bench: b}
	lockOut := func(v *visitor) *visitor {
		for range 5 {
			v.wants("bad_password", login, mistyped)
			b.now = b.now.Add(time.Minute)
		}
		v.wants("admin_locked", login, typed)
		return v
	}
	stranger := lockOut(b.at("192.0.2.1"))
	b.at("192.0.2.99").login()
	for i := range 4 {
		lockOut(b.at(fmt.Sprint("192.0.2.", 2+i)))
	}
	b.at("192.0.2.99").wants("admin_locked", login, typed)
	locks := answer[wire.AdminLocks](t, b.at("127.0.0.1").login().wants("", "GET /v1/admin/locks", nil))
	if !locks.Afar || len(locks.Locks) != 5 || locks.Locks[0] != (wire.AdminLock{From: "192.0.2.1", Attempts: 5, Locked: true}) {
		t.Errorf("%+v", locks)
	}
	socket.wants("bad_password", "POST /v1/admin/locks/end", mistyped)
	stranger.wants("admin_locked", login, typed)
	socket.wants("", "POST /v1/admin/locks/end", typed)
	stranger.login()

	slow := lockOut(b.at("192.0.2.50"))
	b.now = b.now.Add(time.Hour)
	slow.login()

	far := lockOut(b.at("192.0.2.51"))
	secret := answer[wire.NewSecond](t, socket.wants("", "POST /v1/admin/second/begin", typed)).Secret
	confirm := wire.AdminAct{AdminPassword: password, Code: wardentest.Code(secret, b.now)}
	paper := answer[wire.NewSecond](t, socket.wants("", "POST /v1/admin/second/confirm", confirm)).Paper
	far.wants("admin_locked", login, typed, wire.SecondHeader, wardentest.Code(secret, b.now.Add(30*time.Second)))
	far.login(wire.SecondHeader, paper[0])
	far.wants("second_needed", login, typed)
	socket.wants("second_needed", signOut, typed)
}

func TestA07ATokenReadsUntilItIsRevoked(t *testing.T) {
	b := newBench(t)
	socket, program := &visitor{bench: b}, b.at("192.0.2.7")
	named := wire.AdminAct{AdminPassword: password, Label: "wallboard"}
	token := answer[wire.AdminToken](t, socket.wants("", "POST /v1/admin/tokens", named)).Token
	socket.wants("wrong_state", "POST /v1/admin/tokens", named)
	bearer := []string{"Authorization", "Bearer " + token}
	if w := program.wants("", record, nil, bearer...); !strings.Contains(w.Body.String(), "wallboard") || strings.Contains(w.Body.String(), token) {
		t.Errorf("the record is %s", w.Body)
	}
	program.wants("operator_only", signOut, typed, bearer...)
	program.wants("operator_only", "GET /v1/admin/tokens", nil, bearer...)
	program.wants("no_admin_session", record, nil, "Authorization", "Bearer "+token+"x")
	program.plain = true
	program.wants("tls_required", record, nil, bearer...)
	program.plain, b.removed = false, true
	program.wants("no_admin_session", record, nil, bearer...)
	b.removed = false
	socket.wants("", "POST /v1/admin/tokens/revoke", named)
	program.wants("no_admin_session", record, nil, bearer...)
}

func TestEachActIsWrittenDown(t *testing.T) {
	b := newBench(t)
	page, socket := b.at("192.0.2.7"), &visitor{bench: b}
	page.wants("bad_password", login, mistyped)
	page.login().wants("", signOut, bySession)
	socket.wants("", signOut, map[string]string{"WHO": "bob", "admin_password": password})
	socket.wants("bad_request", signOut, wire.AdminAct{AdminPassword: password, Who: "carol", DryRun: true})
	socket.wants("bad_request", signOut, "nonsense")
	if _, err := b.Key(t.Context(), []byte(password)); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range answer[wire.AdminRecord](t, page.wants("", record, nil)).Acts {
		got = append(got, fmt.Sprintln(e.Via, e.From, e.Act, e.About, e.Refused))
	}
	want := "command  key [] \ncommand  admin/signout [bob] \npage 192.0.2.7 admin/signout [Anna Haas] \n" +
		"page 192.0.2.7 admin/session [] \npage 192.0.2.7 admin/session [] bad_password\n"
	if strings.Join(got, "") != want {
		t.Errorf("the record is\n%swant\n%s", strings.Join(got, ""), want)
	}
}
