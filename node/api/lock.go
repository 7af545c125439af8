package api

import (
	"crypto/sha256"
	"net/http"
	"strconv"
	"time"

	"outrider/mesh/identity"
	"outrider/node/internal/httpd"
)

// A page that is left open locks itself: its session ends when the person there
// has given no input for Config.PageLock. Streams and polls are no input, so the
// page says with each request how long ago the last one was. Sessions of
// programs, which have a token, know nothing of this.

// idleHeader carries the seconds since the person's last input.
const idleHeader = "Outrider-Idle"

// errPageLocked and errLocked say why a session is gone that there was.
var (
	errPageLocked = httpd.Fail(http.StatusUnauthorized, "page_locked", "the web app was locked after a period without input", "log in again; the node's setting page.lock_after sets that period")
	errLocked     = httpd.Fail(http.StatusUnauthorized, "locked", "somebody has locked the keys with `outrider lock`", "log in again")
)

// atPage makes a session one of a browser, in which somebody has just logged in.
func (t *sessions) atPage(s *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.page, s.input = true, t.now()
}

// idle reports whether a page was left. The caller holds mu.
func (t *sessions) idle(s *session, now time.Time) bool {
	return s.page && (s.left || t.lock > 0 && s.files == 0 && now.Sub(s.input) >= t.lock)
}

// transfer keeps a page open until the returned function is called: a large file
// on a thin link takes hours in which nobody touches anything.
func (t *sessions) transfer(s *session) (done func()) {
	add := func(n int) {
		t.mu.Lock()
		defer t.mu.Unlock()
		s.files += n
	}
	add(1)
	return func() { add(-1) }
}

// shareFor notes that a user sends their position for d from now on; 0 ends it.
func (t *sessions) shareFor(user identity.UserID, d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if end := t.now().Add(d); d == 0 {
		delete(t.live, user)
	} else if end.After(t.live[user]) {
		t.live[user] = end
	}
}

// keeps reports whether the session of a locked page, which is good for nothing
// else, stays for the user's keys: a live share needs them until its end.
func (t *sessions) keeps(s *session, now time.Time) bool {
	return t.idle(s, now) && now.Before(t.live[s.id]) && now.Sub(s.used) <= t.unused && now.Sub(s.created) <= t.limit
}

// endLocked ends the sessions of a user's locked pages: who logs out wants no keys
// left open.
func (t *sessions) endLocked(user identity.UserID) {
	for _, s := range t.all(func(s *session) bool { return s.id == user && t.idle(s, t.now()) }) {
		t.end(s)
	}
}

// lockIn returns when a page will be locked if nothing is touched; ok is false
// for what is never locked.
func (t *sessions) lockIn(s *session) (left time.Duration, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lock - t.now().Sub(s.input), s.page && t.lock > 0
}

// noteInput takes what a page says of its person. A client that says nothing is
// believed to be touched when it changes something.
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

// missing is the answer to a request whose session is not there, or not any more.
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

// remember keeps why sessions ended, for who comes back with them. The caller
// holds mu.
func (t *sessions) remember(s *session, why error) {
	if why == nil {
		return
	}
	if len(t.gone) >= MaxSessions {
		clear(t.gone)
	}
	t.gone[s.key] = why
}
