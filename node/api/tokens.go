package api

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/apitoken"
	"outrider/node/internal/credentials"
	"outrider/node/internal/httpd"
)

// ServeTokens adds users' API tokens. unlock is Chat.Login with keys in place of a password.
func ServeTokens(store *apitoken.Store, unlock func(context.Context, identity.UserID, chat.Keys) (User, error)) Feature {
	return func(m *router) {
		t := &apiTokens{store: store, unlock: unlock, logins: m.logins, open: map[string]*session{}}
		store.OnRevoke(t.endSession)
		m.callers.tokens = t
		m.logins.endTokens = func(user identity.UserID) error {
			_, err := credentials.SignOut(store, user)
			return err
		}
		m.Handle("POST /v1/tokens", httpd.Member, t.create)
	}
}

// apiTokens starts a session when a token is used, and again whenever that one has ended.
type apiTokens struct {
	store  *apitoken.Store
	unlock func(context.Context, identity.UserID, chat.Keys) (User, error)
	logins *logins

	mu   sync.Mutex          // held from checking a token to starting its session, so that a revocation finds it
	open map[string]*session // by token id
}

var errBadAPIToken = httpd.Fail(http.StatusUnauthorized, "bad_token", "the API token is unknown or was revoked", "create another with: outrider user token LABEL")

func (t *apiTokens) create(w http.ResponseWriter, r *httpd.Request) (err error) {
	var in wire.NewAPIToken
	if err := httpd.SecretBody(r, &in); err != nil {
		return err
	}
	if in.Password == "" || len(in.Password) > httpd.MaxPassword {
		return httpd.BadRequest("password must have 1 to %d bytes", httpd.MaxPassword)
	}
	if in.Scope, err = httpd.UserScopes.Normalize(in.Scope); err != nil {
		return err
	}
	var out wire.APIToken
	err = t.logins.Attempt(r, r.User.String(), "too many wrong passwords", func() (err error) {
		out, err = t.store.Issue(r.Context(), r.User, in)
		return err
	})
	if err != nil {
		return err
	}
	if !t.logins.sessions.alive(sessionOf(r)) { // a sign-out during the password check has missed this token
		_, err = credentials.End(t.store, r.User, out.ID)
		return errors.Join(httpd.ErrNoSession, err)
	}
	httpd.WriteJSON(w, http.StatusCreated, out)
	return nil
}

// session returns nil, without an error, for a request that has no API token.
func (t *apiTokens) session(r *http.Request, route httpd.Route) (*session, error) {
	token, byCookie := tokenOf(r)
	if t == nil || byCookie || !strings.HasPrefix(token, apitoken.Prefix) {
		return nil, nil
	}
	if err := httpd.RequirePrivate(&httpd.Request{Request: r}); err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	ses, err := t.resume(r.Context(), token, route)
	if errors.Is(err, apitoken.ErrInvalid) {
		return nil, errBadAPIToken
	} else if err != nil {
		return nil, err
	}
	listen.From(r).Vouch()
	t.logins.hub.open(ses.id)
	return ses, nil
}

func (t *apiTokens) resume(ctx context.Context, token string, route httpd.Route) (*session, error) {
	grant, err := t.store.Verify(token)
	if err != nil {
		return nil, err
	}
	if err := httpd.UserScopes.Require(grant.Scope, route.Pattern); err != nil {
		return nil, err
	}
	table := t.logins.sessions
	if ses := t.open[grant.ID]; ses != nil && table.alive(ses) {
		return ses, nil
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

func (t *apiTokens) endSession(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ses := t.open[id]; ses != nil {
		delete(t.open, id)
		t.logins.sessions.end(ses)
	}
}
