package api

import (
	"crypto/sha256"
	"net/http"
	"slices"
	"time"

	"outrider/node/internal/httpapi/httpd"
)

// watchLease is how long a locked page stays on watch without contact.
const watchLease = time.Hour

// watchRoutes stay open to a locked page on watch. None returns a stored message or position.
var watchRoutes = []string{"GET /v1/watch", "PUT /v1/watch", "DELETE /v1/watch", "PUT /v1/watch/emergency/{id}", "GET /v1/rooms/{in}/net", "PUT /v1/locations/live/position"}

func (l *logins) Watch(r *httpd.Request, on bool) {
	t, s := l.sessions, sessionOf(r)
	defer l.browsers.save(s)
	t.mu.Lock()
	defer t.mu.Unlock()
	s.watch = (time.Time{})
	if on {
		s.watch = t.now().Add(watchLease)
	}
}

func (l *logins) PageLocked(r *httpd.Request) bool { return l.sessions.isLocked(sessionOf(r)) }

// onWatch reports whether a session may use watchRoutes even if it is locked. The caller holds mu.
func (t *sessions) onWatch(s *session, now time.Time) bool {
	return t.byID[s.key] == s && now.Before(s.watch) && now.Sub(s.created) <= t.limit
}

// watching is onWatch that counts as use of the session.
func (t *sessions) watching(s *session) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	on := t.onWatch(s, t.now())
	if on {
		s.used = t.now()
	}
	return on
}

// ofCookie returns the session of a request's cookie, even a locked one.
func (t *sessions) ofCookie(r *http.Request) *session {
	token, byCookie := tokenOf(r)
	if !byCookie || !t.heldBy(token, holderOf(r)) {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byID[sha256.Sum256([]byte(token))]
}

// behindLock returns the locked session of a request if it may use the route.
func (t *sessions) behindLock(r *http.Request, route httpd.Route) *session {
	s := t.ofCookie(r)
	if want := r.Header.Get(userHeader); s == nil || want != "" && want != s.id.String() {
		return nil
	}
	if slices.Contains(watchRoutes, route.Pattern) && t.watching(s) || t.phoneMayUse(s, route.Pattern) {
		return s
	}
	return nil
}

// endReplaced ends a lasting session whose cookie a new login overwrites.
func (t *sessions) endReplaced(r *http.Request) {
	if s := t.ofCookie(r); s != nil && (t.watching(s) || t.rememberedAs(s) != "") {
		t.end(s)
	}
}

// A watchSession keeps push-to-talk connected when the page locks.
type watchSession struct{ userSession }

func (s watchSession) Alive() bool { return s.userSession.Alive() || s.table.watching(s.session) }
