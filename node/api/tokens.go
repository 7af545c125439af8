package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/identity/access"
	"outrider/node/internal/identity/apitoken"
)

// Tokens is what the API needs to admit a user without a password.
type Tokens struct {
	Store *apitoken.Store
	// Unlock is Chat.Login with keys in place of a password.
	Unlock func(context.Context, identity.UserID, chat.Keys) (User, error)
}

// apiTokens starts a session when a token is used, and again whenever that one has ended.
type apiTokens struct {
	store    *apitoken.Store
	unlock   func(context.Context, identity.UserID, chat.Keys) (User, error)
	sessions *sessions
	hub      *Hub
	attempts attempts
	guard    *access.Guard // may be nil

	mu   sync.Mutex          // held from checking a token to starting its session, so that a revocation finds it
	open map[string]*session // by token id
}

func newAPITokens(c Tokens, table *sessions, hub *Hub, a attempts, guard *access.Guard) *apiTokens {
	t := &apiTokens{store: c.Store, unlock: c.Unlock, sessions: table, hub: hub, attempts: a, guard: guard, open: map[string]*session{}}
	c.Store.OnRevoke(t.endSession)
	return t
}

var errBadAPIToken = httpd.Fail(http.StatusUnauthorized, "bad_token", "the API token is unknown, has expired or was revoked", "create another with: outrider user token LABEL; for a phone app, under More, Phone apps")

func (t *apiTokens) create(w http.ResponseWriter, r *httpd.Request) (err error) {
	var in wire.NewAPIToken
	if err := httpd.SecretBody(r, &in); err != nil {
		return err
	}
	if in.Scope, err = httpd.UserScopes.Normalize(in.Scope); err != nil {
		return err
	}
	var out wire.APIToken
	err = t.confirmed(r, in.Password, func() (id string, err error) {
		out, err = t.store.Issue(r.Context(), r.User, in)
		return out.ID, err
	})
	if err == nil {
		httpd.WriteJSON(w, http.StatusCreated, out)
	}
	return err
}

// confirmed runs issue, which checks the password, as one attempt.
func (t *apiTokens) confirmed(r *httpd.Request, password string, issue func() (id string, err error)) error {
	if password == "" || len(password) > httpd.MaxPassword {
		return httpd.BadRequest("password must have 1 to %d bytes", httpd.MaxPassword)
	}
	var id string
	err := t.attempts.Attempt(r, r.User.String(), "too many wrong passwords", func() (err error) {
		id, err = issue()
		return err
	})
	if err == nil && !r.Session.Alive() { // a sign-out during the password check has missed this token
		return errors.Join(httpd.ErrNoSession, t.store.Erase(id))
	}
	if err == nil {
		t.hub.Update(r.User, chat.Update{Kind: chat.UpdateContact}) // clients reload the announcements
	}
	return err
}

func (l *logins) IssueAppToken(r *httpd.Request, in wire.NewAPIToken, sendOnly bool) (out wire.APIToken, err error) {
	err = l.tokens.confirmed(r, in.Password, func() (id string, err error) {
		out, err = l.tokens.store.IssueApp(r.Context(), r.User, in, sendOnly)
		return out.ID, err
	})
	return out, err
}

func (l *logins) AdmitApp(r *httpd.Request, token string, allow func(who httpd.Caller, id, scope string) error) (httpd.Caller, error) {
	ses, err := l.tokens.admit(r.Request, token, wire.CredentialPhoneApp, func(g apitoken.Grant) error {
		if err := allow(l.callers.standingOf(g.User), g.ID, g.Scope); err != nil || l.guard == nil {
			return err
		}
		return l.guard.Admit(g.User)
	})
	if err != nil {
		return httpd.Caller{}, err
	}
	return l.callers.user(ses), nil
}

// session returns nil, without an error, for a request that has no API token.
func (t *apiTokens) session(r *http.Request, route httpd.Route) (*session, error) {
	token, byCookie := tokenOf(r)
	if t == nil || byCookie || !strings.HasPrefix(token, apitoken.Prefix) {
		return nil, nil
	}
	return t.admit(r, token, wire.CredentialAPIToken, func(g apitoken.Grant) error {
		return cmp.Or(httpd.UserScopes.Require(g.Scope, route.Pattern), t.guard.AdmitToken(g.User, route.Pattern))
	})
}

func (t *apiTokens) admit(r *http.Request, token, kind string, allow func(apitoken.Grant) error) (*session, error) {
	if err := httpd.RequirePrivate(&httpd.Request{Request: r}); err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	ses, err := t.resume(r.Context(), token, kind, allow)
	if errors.Is(err, apitoken.ErrInvalid) {
		return nil, errBadAPIToken
	} else if err != nil {
		return nil, err
	}
	listen.From(r).Vouch()
	t.hub.open(ses.id)
	return ses, nil
}

func (t *apiTokens) resume(ctx context.Context, token, kind string, allow func(apitoken.Grant) error) (*session, error) {
	grant, err := t.store.Verify(token)
	if err != nil {
		return nil, err
	}
	if grant.Kind != kind {
		return nil, apitoken.ErrInvalid
	}
	if err := allow(grant); err != nil {
		return nil, err
	}
	table := t.sessions
	if ses := t.open[grant.ID]; ses != nil && table.alive(ses) {
		if _, err := ses.user.Talk().Items().Everybody(ctx); !errors.Is(err, chat.ErrLocked) {
			if grant.SendOnly() {
				table.renew(ses) // it could not unlock the keys for another
			}
			return ses, nil
		}
		table.end(ses) // the keys were locked just as it began
	}
	user, err := t.unlock(ctx, grant.User, grant.Keys)
	if err != nil {
		return nil, err
	}
	_, ses := table.create(user)
	table.mu.Lock()
	defer table.mu.Unlock()
	ses.byToken, t.open[grant.ID] = true, ses
	return ses, nil
}

// renew starts the lifetime of a session again.
func (t *sessions) renew(s *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.created = t.now()
}

func (t *apiTokens) endSession(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ses := t.open[id]; ses != nil {
		delete(t.open, id)
		t.sessions.end(ses)
	}
	for _, ses := range t.sessions.all(func(s *session) bool { return s.remembered == id }) {
		t.sessions.end(ses)
	}
}
