package api

import (
	"context"
	"io"
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/access"
	"outrider/node/internal/apierr"
	"outrider/node/internal/httpd"
	"outrider/offline/invite"
	"outrider/offline/policy"
)

// ServeGuard applies a guard to every user's request, and lets a page lock itself.
func ServeGuard(g *access.Guard) Feature {
	return func(m *router) {
		m.logins.guard = g
		g.OnRefusal(m.sessions.refuse)
		m.Handle("POST /v1/session/lock", httpd.Users, m.sessions.lockPage)
	}
}

// AccessTable returns the routes for suspension and the login screen's content.
func AccessTable(g *access.Guard, suspend func(ctx context.Context, q wire.Suspension, suspended bool) (wire.Suspended, error)) (t httpd.Table) {
	a := accessRoutes{g, suspend}
	t.Handle("GET /v1/login", httpd.Public, httpd.JSON(a.screen))
	t.Handle("GET /v1/login/logo", httpd.Public, a.logo)
	t.Handle("POST /v1/admin/suspend", httpd.Admins, a.order(true))
	t.Handle("POST /v1/admin/resume", httpd.Admins, a.order(false))
	return t
}

type accessRoutes struct {
	guard   *access.Guard
	suspend func(context.Context, wire.Suspension, bool) (wire.Suspended, error)
}

func (a accessRoutes) screen(*httpd.Request) (any, error) {
	s := a.guard.Network()
	return wire.LoginScreen{Text: policy.SplitLines(s.LoginText), Logo: s.LoginLogo != "", SSO: s.SSOProvider != ""}, nil
}

func (a accessRoutes) logo(w http.ResponseWriter, _ *httpd.Request) error {
	logo := a.guard.Network().LoginLogo
	if logo == "" {
		return httpd.Fail(http.StatusNotFound, "not_found", "this network has no logo", "an admin sets the policy option --login-logo")
	}
	w.Header().Set("Content-Type", "image/png")
	_, _ = io.WriteString(w, logo) // a client that is gone needs no answer
	return nil
}

// lockPage locks a browser's session as inactivity does: unlike a logout, it lets a live position go on.
func (t *sessions) lockPage(w http.ResponseWriter, r *httpd.Request) error {
	t.mu.Lock()
	sessionOf(r).left = true
	t.mu.Unlock()
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (a accessRoutes) order(suspended bool) httpd.Handler {
	return httpd.JSON(func(r *httpd.Request) (any, error) {
		var in wire.Suspension
		if err := r.Decode(&in); err != nil {
			return nil, err
		}
		if len(in.Names) == 0 || len(in.Names) > invite.MaxPeople || len(in.AdminPassword) > httpd.MaxPassword {
			return nil, httpd.BadRequest("names has 1 to %d names or ids, and admin_password at most %d bytes", invite.MaxPeople, httpd.MaxPassword)
		}
		return a.suspend(r.Context(), in, suspended)
	})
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
