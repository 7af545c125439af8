package api

import (
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/internal/httpapi/httpd"
)

// lockPage locks a browser's session as inactivity does: unlike a logout, it lets a live position go on.
func (t *sessions) lockPage(w http.ResponseWriter, r *httpd.Request) error {
	t.mu.Lock()
	sessionOf(r).left = true
	t.mu.Unlock()
	t.save(sessionOf(r))
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// identify refuses a user at once, however they authenticated: their sessions end a moment later.
func (m *router) identify(r *http.Request, route httpd.Route) (httpd.Caller, error) {
	c, err := m.callers.identify(r, route)
	if g := m.logins.guard; err == nil && g != nil && !c.User.IsZero() {
		if why := g.Admit(c.User); why != nil {
			return httpd.Caller{Kind: httpd.Anonymous}, sessionEnded(why)
		}
	}
	return c, err
}

// sessionEnded gives a refusal the status that sends clients back to the login.
func sessionEnded(why error) error {
	f := *apierr.Classify(why)
	f.Status = http.StatusUnauthorized
	return &f
}

// refuse ends a user's sessions, and tells their clients why.
func (t *sessions) refuse(user identity.UserID, why error) {
	for _, s := range t.all(func(s *session) bool { return s.id == user }) {
		t.mu.Lock()
		t.remember(s, sessionEnded(why))
		t.mu.Unlock()
		t.end(s)
	}
}
