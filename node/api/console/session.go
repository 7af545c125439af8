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
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/warden"
)

const (
	sessionPath = "/v1/admin/session"
	// A session ends after sessionIdleLimit without input, and at the latest sessionMaxAge
	// after login.
	sessionIdleLimit = 15 * time.Minute
	sessionMaxAge    = 8 * time.Hour

	maxPassword = 1024
)

// A session is a login at the admin page. Its token has two halves: a cookie and a header.
type session struct {
	token [32]byte // hash of both halves
	admin identity.Certificate
	pass  *warden.Pass // opens the admin key in place of the password
	ends  time.Time    // absolute expiry
	timer *time.Timer  // ends the session when it is idle

	input time.Time // time of the last input; guarded by sessionSlot.mu
}

// A sessionSlot holds the admin's session. A node has at most one.
type sessionSlot struct {
	mu      sync.Mutex
	current *session
}

// replace makes s the current session, and ends the previous one.
func (t *sessionSlot) replace(s *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.endLocked()
	t.current = s
	s.timer = time.AfterFunc(sessionIdleLimit, func() { t.end(s) })
}

// end ends s if it is the current session. A nil s ends any current session.
func (t *sessionSlot) end(s *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s == nil || s == t.current {
		t.endLocked()
	}
}

func (t *sessionSlot) endLocked() {
	if t.current != nil {
		t.current.timer.Stop()
		t.current.pass.Wipe()
		t.current = nil
	}
}

// find returns the session with this token and the time until it expires, or nil. The parameter
// idle is the time since the admin's last input, as the admin page reports it. If that input is
// newer than the recorded one, it extends the session.
func (t *sessionSlot) find(token [32]byte, now time.Time, idle time.Duration) (s *session, left time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s = t.current
	if s == nil || s.token != token {
		return nil, 0
	}
	if now.Sub(s.input) >= sessionIdleLimit || !now.Before(s.ends) {
		t.endLocked()
		return nil, 0
	}
	if at := now.Add(-idle); at.After(s.input) {
		s.input = at
	}
	left = min(sessionIdleLimit-now.Sub(s.input), s.ends.Sub(now))
	s.timer.Reset(left)
	return s, left
}

// cookieName returns the name of the admin's cookie. Over TLS it has the __Host- prefix, which
// keeps other origins from setting it (RFC 6265bis, 4.1.3).
func cookieName(r *http.Request) string {
	if r.TLS != nil {
		return "__Host-outrider_admin"
	}
	return "outrider_admin"
}

func setCookie(w http.ResponseWriter, r *http.Request, value string, maxAge int) {
	http.SetCookie(w, &http.Cookie{Name: cookieName(r), Value: value, Path: "/", MaxAge: maxAge, HttpOnly: true, Secure: r.TLS != nil, SameSite: http.SameSiteStrictMode})
}

func hashToken(cookie, header string) [32]byte {
	return sha256.Sum256([]byte(cookie + "\x00" + header))
}

func (c *Console) session(r *http.Request) (*session, error) {
	s, _, err := c.sessionLeft(r)
	return s, err
}

// sessionLeft authenticates r, and returns its session and the time until that expires.
func (c *Console) sessionLeft(r *http.Request) (*session, time.Duration, error) {
	if err := requireOwnPage(r); err != nil {
		return nil, 0, err
	}
	cookie, err := r.Cookie(cookieName(r))
	if err != nil {
		return nil, 0, errNoSession
	}
	idle, _ := strconv.ParseUint(r.Header.Get("Outrider-Idle"), 10, 31) // a request without the header counts as input now
	s, left := c.slot.find(hashToken(cookie.Value, r.Header.Get(wire.AdminHeader)), c.Now(), time.Duration(idle)*time.Second)
	if s == nil {
		return nil, 0, errNoSession
	}
	if c.adminRemoved(s.admin) {
		c.slot.end(s)
		return nil, 0, errNoSession
	}
	return s, left, nil
}

var errRemoved = apiError(http.StatusForbidden, "not_allowed", "the admin of this node was removed", "")

// login is POST /v1/admin/session.
func (c *Console) login(w http.ResponseWriter, r *httpd.Request) error {
	if err := requireOwnPage(r.Request); err != nil {
		return err
	}
	in, err := c.decodeBody(r)
	if err != nil {
		return err
	}
	if in.AdminPassword == "" {
		return invalid("admin_password is needed")
	}
	from, code := listen.Source(r.Request), r.Header.Get(wire.SecondHeader)
	if !c.lockouts.begin(from, listen.Loopback(r.Request), c.Now(), code != "" && c.warden.OnPaper(code)) {
		return errLockedOut
	}
	s := &session{pass: new(warden.Pass)}
	ctx := warden.Caller{Code: func() string { return code }, Pass: s.pass}.With(r.Context())
	e := warden.Entry{Via: warden.ViaPage, From: from, Act: "admin/session"}
	verdict := listen.Unjudged
	wait := c.server.Guesses.Try(r.Request, "the admin from "+from, func() listen.Outcome {
		key, failed := c.Office.Key(ctx, []byte(in.AdminPassword))
		s.admin, err = key.Cert, failed
		if err == nil && c.adminRemoved(s.admin) {
			err = errRemoved
		}
		if err == nil {
			verdict = listen.Right
			return verdict
		}
		e.Refused = c.server.Code(err)
		if e.Refused == "bad_password" || e.Refused == "bad_second" || e.Refused == "paper_only" {
			verdict = listen.Wrong
		}
		return verdict
	})
	c.lockouts.finish(from, verdict)
	if verdict != listen.Unjudged {
		c.audit(e)
	}
	if wait > 0 {
		slow := apiError(http.StatusTooManyRequests, "too_many_attempts", "too many attempts to log in", "wait as long as Retry-After says")
		slow.RetryAfter = wait
		err = slow
	}
	if err != nil {
		s.pass.Wipe()
		return err
	}
	cookie, header := rand.Text(), rand.Text()
	s.token = hashToken(cookie, header)
	s.input = c.Now()
	s.ends = c.Now().Add(sessionMaxAge)
	c.slot.replace(s)
	listen.From(r.Request).Vouch()
	setCookie(w, r.Request, cookie, 0)
	out := c.view(s, sessionIdleLimit)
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

// logout is DELETE /v1/admin/session. On the operator's socket it ends any current session.
func (c *Console) logout(w http.ResponseWriter, r *httpd.Request) error {
	if listen.From(r.Request).Operator {
		c.slot.end(nil)
		c.audit(warden.Entry{Via: warden.ViaCommand, Act: "admin/session/end"})
		return httpd.Respond(w, nil, nil)
	}
	s, err := c.session(r.Request)
	if err != nil {
		return err
	}
	c.slot.end(s)
	c.audit(warden.Entry{Via: warden.ViaPage, From: listen.Source(r.Request), Act: "admin/session/end"})
	setCookie(w, r.Request, "", -1)
	return httpd.Respond(w, nil, nil)
}
