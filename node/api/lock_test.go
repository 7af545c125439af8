package api

import (
	"context"
	"io"
	"slices"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/position"
)

// sheetAccounts counts the sheets that end.
type sheetAccounts struct {
	fakeAccounts
	ended int
}

func (f *sheetAccounts) EndSheet(context.Context, identity.UserID) error {
	f.ended++
	return nil
}

func anHour(c *Config) { c.PageLock = time.Hour }

// atPage logs in as a browser does and returns the cookie.
func (b *bench) atPage() string {
	b.t.Helper()
	return cookieOf(b.t, b.page("POST", "/v1/session", goodLogin).want(201, "")).Value
}

// Polls and streams are no input; what the page says of its person is, and so is
// a change by a client that says nothing.
func TestPageLocksItself(t *testing.T) {
	b := newBench(t, anHour)
	left, used, silent, program := b.atPage(), b.atPage(), b.atPage(), b.login("Alice")
	for range 7 {
		b.pass(10 * time.Minute)
		b.page("GET", "/v1/users", "").cookie(left).with(idleHeader, "86400").do()
		b.page("GET", "/v1/users", "").cookie(used).with(idleHeader, "30").want(200, "")
		b.page("POST", "/v1/messages/"+msg7+"/read", "").cookie(silent).want(200, "")
		b.socket("GET", "/v1/users", "").bearer(program).want(200, "")
	}
	b.page("GET", "/v1/users", "").cookie(left).with(idleHeader, "0").want(401, "page_locked") // too late
	b.srv.logins.sessions.sweep()
	b.page("GET", "/v1/session", "").cookie(left).want(401, "page_locked")
	b.page("GET", "/v1/events", "").cookie(left).want(401, "page_locked")
	if b.node.lockedTimes(alice) != 0 {
		t.Error("other sessions of the user have ended too")
	}
	w := b.page("GET", "/v1/session", "").cookie(used).with(idleHeader, "600").want(200, "")
	if got := field(t, w, "lock_in_s"); got != "3570" { // what was said before counts: 30 s
		t.Errorf("it is locked in %s s", got)
	}
	w = b.socket("GET", "/v1/session", "").bearer(program).want(200, "")
	if got := field(t, w, "lock_in_s"); got != "<nil>" {
		t.Errorf("a program is locked in %s s", got)
	}
	if b.pass(2 * time.Hour); b.srv.logins.sessions.alive(b.srv.logins.sessions.find(program)) != true {
		t.Error("a program was locked")
	}
}

// An open stream does not keep a page open.
func TestStreamKeepsNoPageOpen(t *testing.T) {
	b := newBench(t, anHour)
	b.atPage()
	var s *session
	for _, s = range b.srv.logins.sessions.byID {
	}
	for range 5 {
		if b.pass(11 * time.Minute); !b.srv.logins.sessions.alive(s) {
			t.Fatal("it ended early")
		}
	}
	if b.pass(5 * time.Minute); b.srv.logins.sessions.alive(s) {
		t.Error("the stream goes on after an hour")
	}
}

// A locked page does not end what its user shares for hours. Nobody gets in
// meanwhile, and a logout closes the keys at once.
func TestLiveShareOutlastsThePage(t *testing.T) {
	b := newBench(t, anHour, func(c *Config) { c.Position = inMunich(position.Fixed) })
	share := func(page string) {
		b.page("POST", "/v1/locations/live", `{"to":"Bob","for_s":28800}`).cookie(page).want(201, "")
	}
	later := func(d time.Duration, locked int) {
		t.Helper()
		b.pass(d)
		b.srv.logins.sessions.sweep()
		if got := b.node.lockedTimes(alice); got != locked {
			t.Errorf("the keys were closed %d times, want %d", got, locked)
		}
	}
	page := b.atPage()
	share(page)
	later(2*time.Hour, 0)
	b.page("GET", "/v1/users", "").cookie(page).with(idleHeader, "0").want(401, "page_locked")
	later(7*time.Hour, 1)
	b.page("GET", "/v1/users", "").cookie(page).want(401, "page_locked")

	page = b.atPage()
	share(page)
	b.page("DELETE", "/v1/locations/live", "").cookie(page).want(200, "")
	later(2*time.Hour, 2) // nothing needs them

	share(b.atPage())
	later(2*time.Hour, 2)
	b.page("DELETE", "/v1/session", "").cookie(b.atPage()).want(204, "")
	later(0, 3)
}

// slowly is a body that takes its time.
type slowly struct{ wait func() }

func (s *slowly) Read(p []byte) (int, error) {
	if s.wait == nil {
		return 0, io.EOF
	}
	s.wait()
	s.wait = nil
	return copy(p, "a map"), nil
}

// A file that takes hours arrives; then the page is locked.
func TestFileOnItsWayKeepsThePageOpen(t *testing.T) {
	b := newBench(t, anHour)
	r := b.page("POST", "/v1/files?to=Bob&name=map.pdf", "").cookie(b.atPage())
	r.ContentLength, r.Body = -1, io.NopCloser(&slowly{func() {
		b.pass(3 * time.Hour)
		if b.srv.logins.sessions.sweep(); b.node.lockedTimes(alice) != 0 {
			t.Error("the keys were closed under the file")
		}
	}})
	r.want(201, "")
	if b.srv.logins.sessions.sweep(); b.node.lockedTimes(alice) != 1 {
		t.Error("the page stays open after it")
	}
}

func TestPageIsNeverLocked(t *testing.T) {
	b := newBench(t)
	page := b.atPage()
	b.pass(11 * time.Hour)
	if got := field(t, b.page("GET", "/v1/session", "").cookie(page).want(200, ""), "lock_in_s"); got != "<nil>" {
		t.Errorf("it is locked in %s s", got)
	}
}

// Locking ends all sessions of a user, or of all, and says so to who comes back.
func TestLock(t *testing.T) {
	var shut []identity.UserID
	b := newBench(t, func(c *Config) { c.Shut = func(u identity.UserID) { shut = append(shut, u) } })
	page, program, other := b.atPage(), b.login("Alice"), b.login("Bob")
	w := b.socket("POST", "/v1/lock", "").bearer(program).want(200, "")
	if got := field(t, w, "locked"); got != "[map[id:"+alice.String()+" name:Alice]]" {
		t.Errorf("locked %s", got)
	}
	b.page("GET", "/v1/session", "").cookie(page).want(401, "locked")
	b.socket("GET", "/v1/session", "").bearer(program).want(401, "locked")
	b.socket("GET", "/v1/session", "").bearer(other).want(200, "")
	b.page("POST", "/v1/lock/all", "").cookie(b.atPage()).want(403, "operator_only")
	b.socket("POST", "/v1/lock/all", "").want(200, "")
	b.socket("GET", "/v1/session", "").bearer(other).want(401, "locked")
	if !slices.Equal(shut, []identity.UserID{alice, alice}) || b.node.lockedTimes(bob) != 1 { // Bob's keys are closed in hosted
		t.Errorf("shut %v, Bob locked %d times", shut, b.node.lockedTimes(bob))
	}
	b.socket("POST", "/v1/lock", "").want(401, "no_session")
	b.socket("GET", "/v1/session", "").bearer(b.login("Alice")).want(200, "")
}

// The sheet ends with the password only when that is asked for.
func TestPasswordCanEndTheSheet(t *testing.T) {
	f := &sheetAccounts{}
	b := newBench(t, serving(ServeAccounts(f)))
	change := func(more string) req {
		return b.page("POST", "/v1/password", `{"old":"open sesame","password":"another good one"`+more+`}`).cookie(b.atPage())
	}
	change("").want(204, "")
	if f.ended != 0 {
		t.Error("the sheet was ended")
	}
	change(`,"end_sheet":true`).want(204, "")
	if f.ended != 1 {
		t.Error("the sheet was not ended")
	}
	b.page("POST", "/v1/password", `{"old":"open sesame","password":"alicealice12"}`).cookie(b.atPage()).want(400, "weak_password")
}
