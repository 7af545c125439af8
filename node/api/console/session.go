package console

import (
	"crypto/rand"
	"crypto/sha256"
	"net/http"
	"strconv"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
	"outrider/node/warden"
)

const (
	sessionPath = "/v1/admin/session"
	// A session ends when nobody has touched its page for idleEnd, and at the latest after lastEnd.
	idleEnd = 15 * time.Minute
	lastEnd = 8 * time.Hour

	maxPassword = 1024
)

type session struct {
	token [32]byte // hash of both halves
	admin identity.Certificate
	pass  *warden.Pass
	ends  time.Time // at the latest
	timer *time.Timer

	input time.Time // the seat's lock guards it
}

// A seat has the one session of this node's admin.
type seat struct {
	mu  sync.Mutex
	now *session
}

// take seats a session, and ends the one before.
func (t *seat) take(s *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.vacate()
	t.now, s.timer = s, time.AfterFunc(idleEnd, func() { t.end(s) })
}

// end ends a session; nil is whichever there is.
func (t *seat) end(s *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s == nil || s == t.now {
		t.vacate()
	}
}

func (t *seat) vacate() {
	if t.now != nil {
		t.now.timer.Stop()
		t.now.pass.Wipe()
		t.now = nil
	}
}

// find returns the session of a token, whose page was last touched idle ago, and how long it has left.
func (t *seat) find(token [32]byte, now time.Time, idle time.Duration) (s *session, left time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s = t.now; s == nil || s.token != token {
		return nil, 0
	}
	if now.Sub(s.input) >= idleEnd || !now.Before(s.ends) {
		t.vacate()
		return nil, 0
	}
	if at := now.Add(-idle); at.After(s.input) {
		s.input = at
	}
	left = min(idleEnd-now.Sub(s.input), s.ends.Sub(now))
	s.timer.Reset(left)
	return s, left
}

// cookieName has, over TLS, the prefix that keeps others from setting it (RFC 6265bis, 4.1.3).
func cookieName(r *http.Request) string {
	if r.TLS != nil {
		return "__Host-outrider_admin"
	}
	return "outrider_admin"
}

func setCookie(w http.ResponseWriter, r *http.Request, value string, maxAge int) {
	http.SetCookie(w, &http.Cookie{Name: cookieName(r), Value: value, Path: "/", MaxAge: maxAge, HttpOnly: true, Secure: r.TLS != nil, SameSite: http.SameSiteStrictMode})
}

func tokenOf(cookie, header string) [32]byte { return sha256.Sum256([]byte(cookie + "\x00" + header)) }

func (c *Console) session(r *http.Request) (*session, error) {
	s, _, err := c.sessionLeft(r)
	return s, err
}

func (c *Console) sessionLeft(r *http.Request) (*session, time.Duration, error) {
	if err := meant(r); err != nil {
		return nil, 0, err
	}
	cookie, err := r.Cookie(cookieName(r))
	if err != nil {
		return nil, 0, errNoSession
	}
	idle, _ := strconv.ParseUint(r.Header.Get("Outrider-Idle"), 10, 31) // who does not say has just acted
	s, left := c.seat.find(tokenOf(cookie.Value, r.Header.Get(wire.AdminHeader)), c.Now(), time.Duration(idle)*time.Second)
	if s == nil {
		return nil, 0, errNoSession
	}
	if c.removed(s.admin) {
		c.seat.end(s)
		return nil, 0, errNoSession
	}
	return s, left, nil
}

var errRemoved = refuse(http.StatusForbidden, "not_allowed", "the admin of this node was removed", "")

// login is POST /v1/admin/session.
func (c *Console) login(w http.ResponseWriter, r *httpd.Request) error {
	if err := meant(r.Request); err != nil {
		return err
	}
	in, err := c.body(r)
	if err != nil {
		return err
	}
	if in.AdminPassword == "" {
		return invalid("admin_password is needed")
	}
	from, code := listen.Source(r.Request), r.Header.Get(wire.SecondHeader)
	if !c.locks.begin(from, listen.Loopback(r.Request), c.Now(), code != "" && c.warden.OnPaper(code)) {
		return errLockedOut
	}
	s := &session{pass: new(warden.Pass)}
	ctx := warden.Caller{Code: func() string { return code }, Pass: s.pass}.With(r.Context())
	e := warden.Entry{Via: warden.ViaPage, From: from, Act: "admin/session"}
	verdict := listen.Unjudged
	wait := c.door.Guesses.Try(r.Request, "the admin from "+from, func() listen.Outcome {
		key, failed := c.Office.Key(ctx, []byte(in.AdminPassword))
		if s.admin, err = key.Cert, failed; err == nil && c.removed(s.admin) {
			err = errRemoved
		}
		if err == nil {
			verdict = listen.Right
		} else if e.Refused = c.door.Code(err); e.Refused == "bad_password" || e.Refused == "bad_second" || e.Refused == "paper_only" {
			verdict = listen.Wrong
		}
		return verdict
	})
	c.locks.finish(from, verdict)
	if verdict != listen.Unjudged {
		c.note(e)
	}
	if wait > 0 {
		slow := refuse(http.StatusTooManyRequests, "too_many_attempts", "too many attempts to log in", "wait as long as Retry-After says")
		slow.RetryAfter, err = wait, slow
	}
	if err != nil {
		s.pass.Wipe()
		return err
	}
	cookie, header := rand.Text(), rand.Text()
	s.token, s.input, s.ends = tokenOf(cookie, header), c.Now(), c.Now().Add(lastEnd)
	c.seat.take(s)
	listen.From(r.Request).Vouch()
	setCookie(w, r.Request, cookie, 0)
	out := c.view(s, idleEnd)
	out.Token = header
	return httpd.Respond(w, out, nil)
}

var roleNames = []struct {
	role identity.Role
	name string
}{{identity.RoleIssue, "issue"}, {identity.RoleRevoke, "revoke"}, {identity.RoleConfig, "config"}, {identity.RoleFederate, "federate"}}

func (c *Console) view(s *session, left time.Duration) wire.AdminSession {
	out := wire.AdminSession{Key: s.admin.Key.ID().String(), Roles: []string{}, Network: c.Home.Network().Name, LockInS: int64(left / time.Second)}
	for _, r := range roleNames {
		if s.admin.Roles&r.role != 0 {
			out.Roles = append(out.Roles, r.name)
		}
	}
	return out
}

// current is GET /v1/admin/session.
func (c *Console) current(w http.ResponseWriter, r *httpd.Request) error {
	s, left, err := c.sessionLeft(r.Request)
	if err != nil {
		return err
	}
	return httpd.Respond(w, c.view(s, left), nil)
}

// logout is DELETE /v1/admin/session. The operator ends whichever there is.
func (c *Console) logout(w http.ResponseWriter, r *httpd.Request) error {
	if listen.From(r.Request).Operator {
		c.seat.end(nil)
		c.note(warden.Entry{Via: warden.ViaCommand, Act: "admin/session/end"})
		return httpd.Respond(w, nil, nil)
	}
	s, err := c.session(r.Request)
	if err != nil {
		return err
	}
	c.seat.end(s)
	c.note(warden.Entry{Via: warden.ViaPage, From: listen.Source(r.Request), Act: "admin/session/end"})
	setCookie(w, r.Request, "", -1)
	return httpd.Respond(w, nil, nil)
}
