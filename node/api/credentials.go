package api

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/identity/credentials"
)

// ServeCredentials adds the list of a user's credentials: the API's logins, and those of
// others. find looks a user up by name or id.
func ServeCredentials(others credentials.Source, find func(who string) (identity.UserID, error)) Feature {
	return func(m *router) {
		c := credentialRoutes{others, find, m.logins}
		m.Handle("GET /v1/credentials", httpd.Users, c.with(listCredentials)).Describe(httpd.Doc{
			Summary: "List your credentials", Response: wire.Credentials{},
			Text: "Returns `credentials`: the user's credentials on this node, and the user's devices on all nodes. Each has `id`, " +
				"`kind`, `current`, `from`, `since`, `used` and `expires`. `current` marks the caller's session and this node's " +
				"device. `from` is the address that logged in.",
		})
		m.Handle("DELETE /v1/credentials", httpd.Users, c.with(c.signOut)).Describe(httpd.Doc{
			Summary: "Sign out on this node", Response: wire.Credentials{},
			Text: "Returns the `credentials` that it ended.",
		})
		m.Handle("DELETE /v1/credentials/{id}", httpd.Users, c.with(endCredential)).Describe(httpd.Doc{
			Summary: "End a credential, such as an API token", Response: wire.Credentials{},
			Text: "Returns the `credentials` that it ended.",
		})
		m.Handle("GET /v1/accounts/{who}/credentials", httpd.Admins, c.with(listCredentials)).Describe(httpd.Doc{
			Summary: "List a user's credentials", Response: wire.Credentials{},
			Text: "As `GET /v1/credentials`, for any user by name or id.",
		})
		m.Handle("DELETE /v1/accounts/{who}/credentials", httpd.Operator, c.with(c.signOut)).Describe(httpd.Doc{
			Summary: "Sign a user out on this node", Response: wire.Credentials{},
			Text: "As `DELETE /v1/credentials`, for any user by name or id.",
		})
		m.Handle("DELETE /v1/accounts/{who}/credentials/{id}", httpd.Operator, c.with(endCredential)).Describe(httpd.Doc{
			Summary: "End a user's credential", Response: wire.Credentials{},
			Text: "As `DELETE /v1/credentials/{id}`, for any user by name or id.",
		})
	}
}

type credentialRoutes struct {
	others credentials.Source
	find   func(string) (identity.UserID, error)
	logins *logins
}

// with runs do for the user whom the path names, or else for the caller.
func (c credentialRoutes) with(do func(credentials.Source, identity.UserID, *httpd.Request) ([]wire.Credential, error)) httpd.Handler {
	return func(w http.ResponseWriter, r *httpd.Request) (err error) {
		user := r.User
		if who := r.PathValue("who"); who != "" {
			if user, err = c.find(who); err != nil {
				return err
			}
		}
		list, err := do(credentials.Sources{loginSource{c.logins.sessions, sessionOf(r)}, c.others}, user, r)
		if err == nil {
			httpd.WriteJSON(w, http.StatusOK, wire.Credentials{Credentials: list})
		}
		return err
	}
}

func listCredentials(s credentials.Source, user identity.UserID, _ *httpd.Request) ([]wire.Credential, error) {
	all, err := s.Credentials(user)
	list := make([]wire.Credential, len(all))
	for i, c := range all {
		list[i] = c.Credential
	}
	return list, err
}

func endCredential(s credentials.Source, user identity.UserID, r *httpd.Request) ([]wire.Credential, error) {
	ended, err := credentials.End(s, user, r.PathValue("id"))
	return []wire.Credential{ended}, err
}

// signOut locks the keys even if a certificate could not be erased.
func (c credentialRoutes) signOut(s credentials.Source, user identity.UserID, _ *httpd.Request) ([]wire.Credential, error) {
	ended, err := credentials.SignOut(s, user)
	if err != nil {
		c.logins.lock(user)
	}
	return ended, err
}

// loginSource lists sessions as credentials.
type loginSource struct {
	table   *sessions
	current *session // may be nil
}

func (l loginSource) Credentials(user identity.UserID) (out []credentials.Credential, _ error) {
	l.table.mu.Lock()
	defer l.table.mu.Unlock()
	for _, s := range l.table.byID {
		if s.id != user || s.byToken {
			continue
		}
		id := sha256.Sum256(s.key[:])
		c := wire.Credential{
			ID: hex.EncodeToString(id[:8]), Kind: wire.CredentialToken, Current: s == l.current, From: s.from,
			Since: wire.At(s.created), Used: wire.At(s.used), Expires: wire.At(s.expires),
		}
		if s.page {
			c.Kind = wire.CredentialSession
		}
		out = append(out, credentials.Credential{Credential: c, End: func() error { l.table.end(s); return nil }})
	}
	slices.SortFunc(out, func(a, b credentials.Credential) int { return a.Since.Compare(b.Since.Time) })
	return out, nil
}

// noteSource records the address that logged in, by which people tell their sessions apart.
func (t *sessions) noteSource(s *session, from string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.from = from
}
