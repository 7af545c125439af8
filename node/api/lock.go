package api

import (
	"crypto/sha256"
	"net/http"
	"strconv"
	"time"

	"outrider/mesh/identity"
	"outrider/node/internal/httpapi/httpd"
)

// The web app locks itself when it is left open: its session ends once the user has given no
// input for Config.PageLock. Event streams and polls do not count as input, so the web app
// reports the age of the last input with each request. Sessions of programs, which use a bearer
// token, never lock in this way.

// idleHeader carries the number of seconds since the user's last input.
const idleHeader = "Outrider-Idle"

// errPageLocked and errLocked tell a client why its session has ended.
var (
	errPageLocked = httpd.Fail(http.StatusUnauthorized, "page_locked", "the web app was locked after a period without input", "log in again; the node's setting page.lock_after sets that period")
	errLocked     = httpd.Fail(http.StatusUnauthorized, "locked", "somebody has locked the keys with `outrider lock`", "log in again")
)

// markAsBrowser marks s as a browser's session and starts its inactivity period.
func (t *sessions) markAsBrowser(s *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.page, s.input = true, t.now()
}

// idle reports whether s is a browser session that is locked, by inactivity or at the web app's
// request. The caller holds t.mu.
func (t *sessions) idle(s *session, now time.Time) bool {
	return s.page && (s.left || t.lock > 0 && s.files == 0 && now.Sub(s.input) >= t.lock)
}

func (t *sessions) isLocked(s *session) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.idle(s, t.now())
}

// transfer suspends the inactivity lock of s until the returned function is called. A large
// file on a slow link can take hours, during which the user gives no input.
func (t *sessions) transfer(s *session) (done func()) {
	add := func(n int) {
		t.mu.Lock()
		defer t.mu.Unlock()
		s.files += n
	}
	add(1)
	return func() { add(-1) }
}

// shareFor records that user shares their live position for at least d from now. A zero d
// records that sharing has ended.
func (t *sessions) shareFor(user identity.UserID, d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	end := t.now().Add(d)
	if d == 0 {
		delete(t.live, user)
	} else if end.After(t.live[user]) {
		t.live[user] = end
	}
}

// keeps reports whether the locked browser session s must be retained so that the user's keys
// stay unlocked: a live position share needs them until it ends. The caller holds t.mu.
func (t *sessions) keeps(s *session, now time.Time) bool {
	return t.idle(s, now) && now.Before(t.live[s.id]) && now.Sub(s.used) <= t.unused && now.Sub(s.created) <= t.limit
}

// endLocked ends the locked browser sessions of user, so that a logout leaves none that keeps
// the keys unlocked. The user's own phones go on.
func (t *sessions) endLocked(user identity.UserID) {
	for _, s := range t.all(func(s *session) bool { return s.id == user && !s.phone && t.idle(s, t.now()) }) {
		t.end(s)
	}
}

// timeUntilLock returns how long s can go without input before it is locked. ok is false for a
// session that never locks.
func (t *sessions) timeUntilLock(s *session) (left time.Duration, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lock - t.now().Sub(s.input), s.page && t.lock > 0
}

// noteInput reads idleHeader from r, and updates the time of the last input in r's browser
// session. Without that header, every request but GET and HEAD counts as input.
func (t *sessions) noteInput(r *http.Request) {
	token, byCookie := tokenOf(r)
	if !byCookie || !t.heldBy(token, holderOf(r)) {
		return
	}
	var ago time.Duration
	if h := r.Header.Get(idleHeader); h != "" {
		n, err := strconv.ParseUint(h, 10, 31)
		if err != nil {
			return
		}
		ago = time.Duration(n) * time.Second
	} else if r.Method == http.MethodGet || r.Method == http.MethodHead {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	s := t.byID[sha256.Sum256([]byte(token))]
	if s != nil && !t.over(s, now) && now.Add(-ago).After(s.input) {
		s.input = now.Add(-ago)
	}
}

// missing returns the error for a request without a valid session. If the session was locked,
// the error says so.
func (t *sessions) missing(r *http.Request) error {
	token, _ := tokenOf(r)
	key := sha256.Sum256([]byte(token))
	t.mu.Lock()
	defer t.mu.Unlock()
	if ses := t.byID[key]; ses != nil && t.idle(ses, t.now()) {
		return errPageLocked
	}
	if why := t.gone[key]; why != nil {
		return why
	}
	return httpd.ErrNoSession
}

// remember records why s ended, for a client that presents its token later. The caller holds t.mu.
func (t *sessions) remember(s *session, why error) {
	if why == nil {
		return
	}
	if len(t.gone) >= MaxSessions {
		clear(t.gone)
	}
	t.gone[s.key] = why
}
