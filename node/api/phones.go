package api

import (
	"slices"
	"time"
)

// A phone's session is one that was remembered on the user's own device. Neither the lock nor
// disuse ends it. When it has no use for the user's keys it rests: it leaves the table, as at a
// restart, and its cookie restores it.

// phoneRoutes stay open to a phone's locked page. They leave out push-to-talk, which needs a watch.
var phoneRoutes = []string{"GET /v1/watch", "PUT /v1/watch/emergency/{id}", "PUT /v1/locations/live/position"}

// logoutRoute is open to it whatever the policy says.
const logoutRoute = "DELETE /v1/session"

func (t *sessions) allowAlerts(s *session, allowed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.mayAlert = allowed
}

func (t *sessions) isPhone(s *session) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return s.phone
}

// phoneMayUse reports whether s is a phone's, and may use a route although it is locked. That counts as use.
func (t *sessions) phoneMayUse(s *session, route string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	allowed := route == logoutRoute || s.mayAlert && slices.Contains(phoneRoutes, route)
	if !allowed || !s.phone || t.byID[s.key] != s || t.timeLeft(s, now) < 0 {
		return false
	}
	s.used = now
	return true
}

// mayRest reports whether a phone's session has no use for the keys. The caller holds t.mu.
func (t *sessions) mayRest(s *session, now time.Time) bool {
	away := now.Sub(s.used)
	if !t.idle(s, now) {
		return away > t.unused
	}
	return !t.keeps(s, now) && (!s.mayAlert || away >= watchLease)
}
