// Package console gives the admin page access to the admin endpoints, and writes
// every admin action to the audit log, whether it came from that page or from a
// command.
//
// Endpoints need no code of their own for this: [Console.Authenticate] wraps them all. At the
// routes that admit it, the admin page's session gives the rights of the operator's Unix
// socket. It also replaces the admin password wherever the admin key is opened (see package
// warden). Start with [New] and [Console.Routes].
//
// Invariants:
//
//   - A session's token has two halves: a cookie that no script reads, and a header that no
//     other site or port can set. A user's session is not valid here, nor is an admin's
//     session at user endpoints.
//   - Nothing is served over plain HTTP to another machine.
//   - An action is logged before it is answered.
package console

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/identity/access"
	"outrider/node/internal/identity/credentials"
	"outrider/node/warden"
)

// An Office performs the operations that need the admin key.
type Office interface {
	// Key opens the admin's key.
	Key(ctx context.Context, password []byte) (home.Signer, error)
	// SignOut orders all nodes to end the sessions of one user, given by name or ID.
	SignOut(ctx context.Context, nameOrID string, password []byte) (wire.SignedOut, error)
	// RevokeMany revokes all users or nodes in q.Names at once, or none of them.
	RevokeMany(ctx context.Context, q wire.AdminAct) (wire.RevokedMany, error)
}

// A Roster reports the revocations, admin removals and sign-out orders that this node has received.
type Roster interface {
	KeyRevoked(identity.PublicKey) bool
	Removed(admin identity.Certificate) bool
	// SignOuts returns for each user a value that changes with every order to end that user's
	// sessions.
	SignOuts() map[identity.UserID]uint64
	Changed() <-chan struct{}
}

// Deps is what a Console needs of its node.
type Deps struct {
	Home   *home.Home
	Office Office
	Roster Roster
	People func(context.Context) (wire.Roll, error)
	Log    *slog.Logger
	Now    func() time.Time // default time.Now

	// Audit reads the combined audit log of all admins. If Audit or its result is nil, this
	// node's own log is shown.
	Audit func(before int64, limit int) (*wire.AdminRecord, error)

	// ChangePassword replaces the admin password. If it is nil, there is no such endpoint.
	ChangePassword func(ctx context.Context, old, password []byte) error
	// Guard and Expiry apply the rules of a hardened network to tokens. Both may be nil.
	Guard  *access.Guard
	Expiry *credentials.Expiry
}

// Door holds the facilities of the API server that a Console uses.
type Door struct {
	Guesses *listen.Guesses                       // rate limit for wrong passwords
	Body    func(r *http.Request, into any) error // decodes a JSON body
	Code    func(error) string                    // returns the API's code for an error
	Lock    func(identity.UserID)                 // ends a user's sessions on this node
}

// A Console authenticates the admin page and admin tokens, and writes the audit log. It is safe
// for concurrent use.
type Console struct {
	Deps
	server          Door
	warden          warden.Warden // stores the audit log, 2FA state and admin tokens
	slot            sessionSlot
	lockouts        lockouts
	appliedSignOuts map[identity.UserID]uint64 // last Roster.SignOuts value applied for each user; used only by Run
}

// New returns a console without a session.
func New(d Deps, door Door) *Console {
	if d.Now == nil {
		d.Now = time.Now
	}
	return &Console{Deps: d, server: door, warden: warden.Of(d.Home).At(d.Now), appliedSignOuts: d.Roster.SignOuts()}
}

// Run applies admins' sign-out orders to the users' sessions on this node until ctx ends. It
// then ends the admin's session. Orders that the node had before [New] was called are skipped,
// because the sessions that they concern are already over.
func (c *Console) Run(ctx context.Context) error {
	defer c.slot.end(nil)
	for {
		changed := c.Roster.Changed()
		for user, mark := range c.Roster.SignOuts() {
			if c.appliedSignOuts[user] != mark {
				c.appliedSignOuts[user] = mark
				c.server.Lock(user)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
		select { // batch a burst of changes
		case <-ctx.Done():
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// adminPaths are the paths below which changes are written to the audit log.
var adminPaths = []string{
	"/v1/admin", "/v1/network", "/v1/configs", "/v1/nodes", "/v1/updates", "/v1/federation", "/v1/petitions", "/v1/atak/server",
}

// isUnder reports whether path is one of list, or lies under one of them.
func isUnder(path string, list []string) bool {
	return slices.ContainsFunc(list, func(p string) bool { return path == p || strings.HasPrefix(path, p+"/") })
}

func isAdminPath(path string) bool { return isUnder(path, adminPaths) || path == "/v1/codes" }

func isReadOnly(r *http.Request) bool {
	return r.Method == http.MethodGet || r.Method == http.MethodHead
}

func apiError(status int, code, message, hint string) *wire.Error {
	return &wire.Error{Status: status, Code: code, Message: message, Hint: hint}
}

func invalid(format string, args ...any) *wire.Error {
	return apiError(http.StatusBadRequest, "bad_request", fmt.Sprintf(format, args...), "")
}

var (
	errNoSession     = apiError(http.StatusUnauthorized, "no_admin_session", "the admin's session is over, or the token has expired or was revoked", "log in again at /admin/")
	errTLSRequired   = apiError(http.StatusForbidden, "tls_required", "the admin page works on the node itself, or over https", "use the https address that `outrider web` prints")
	errMissingHeader = apiError(http.StatusForbidden, "missing_header", "the request lacks Origin, or the header X-Outrider: 1", "programs use the node's socket")
)

// requirePrivateTransport refuses plain HTTP from another machine.
func requirePrivateTransport(r *http.Request) error {
	if r.TLS == nil && !listen.Loopback(r) {
		return errTLSRequired
	}
	return nil
}

// requireOwnPage refuses a state-changing request that the node's own admin page did not send,
// and any request over an insecure transport. listen.Gate has already checked the value of
// Origin.
func requireOwnPage(r *http.Request) error {
	if !isReadOnly(r) && (r.Header.Get("X-Outrider") != "1" || r.Header.Get("Origin") == "") {
		return errMissingHeader
	}
	return requirePrivateTransport(r)
}

// Authenticate checks an admin's session or token, and passes the request to next, which must
// authorise it by its [Kind]. If Authenticate returns an error, no response has been written.
func (c *Console) Authenticate(w http.ResponseWriter, r *http.Request, next http.Handler) error {
	token, bearer := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	switch {
	case r.URL.Path == sessionPath:
		next.ServeHTTP(w, r)
	case listen.From(r).Operator:
		c.serveAudited(w, r, next, warden.Entry{Via: warden.ViaCommand}, nil)
	case r.Header.Get(wire.AdminHeader) != "":
		s, err := c.session(r)
		if err != nil {
			return err
		}
		c.serveAudited(w, asOperator(withBrowserTime(r), httpd.AdminPage), next, warden.Entry{Via: warden.ViaPage, From: listen.Source(r)}, s.pass)
	case bearer && (strings.HasPrefix(token, warden.TokenPrefix) || strings.HasPrefix(token, warden.ScopedTokenPrefix)):
		return c.serveToken(w, r, next, token)
	default:
		next.ServeHTTP(w, r)
	}
	return nil
}

// serveToken serves a request that carries an admin token. Within its scopes the token has the
// rights of the admin page; elsewhere it is read-only.
func (c *Console) serveToken(w http.ResponseWriter, r *http.Request, next http.Handler, secret string) error {
	if err := requirePrivateTransport(r); err != nil {
		return err
	}
	t, ok := c.warden.Token(secret)
	if by, err := identity.ParseCertificate(t.By); !ok || err != nil || c.adminRemoved(by) {
		return errNoSession
	}
	if !c.Expiry.Use(t.ID(), credentials.AdminToken) {
		return errNoSession
	}
	pattern := r.Method + " " + r.URL.EscapedPath()
	if t.Scope == "" || httpd.AdminScopes.Of(pattern) == "" {
		next.ServeHTTP(w, asOperator(r, httpd.AdminToken))
		return nil
	}
	if err := httpd.AdminScopes.Require(t.Scope, pattern); err != nil {
		return err
	}
	r = r.WithContext(t.With(r.Context(), secret))
	if c.Guard.LimitsTokens() {
		r = r.WithContext(credentials.WithLimitedToken(r.Context()))
	}
	c.serveAudited(w, asOperator(r, httpd.AdminPage), next, warden.Entry{Via: warden.ViaToken, From: t.Label}, nil)
	return nil
}

// adminRemoved reports whether the admin was removed or the admin's key was revoked.
func (c *Console) adminRemoved(admin identity.Certificate) bool {
	return c.Roster.Removed(admin) || c.Roster.KeyRevoked(admin.Key)
}

type kindKey struct{}

// timeHeader carries the time by the browser's own clock, in the format of RFC 3339.
const timeHeader = "Outrider-Time"

// withBrowserTime passes a valid timeHeader on to the handlers that date invitations.
func withBrowserTime(r *http.Request) *http.Request {
	t, err := time.Parse(time.RFC3339, r.Header.Get(timeHeader))
	if err != nil {
		return r
	}
	return r.WithContext(credentials.WithAdminTime(r.Context(), t))
}

// Kind tells whether Authenticate found an admin's session or token. It is 0 otherwise.
func Kind(r *http.Request) httpd.Audience {
	kind, _ := r.Context().Value(kindKey{}).(httpd.Audience)
	return kind
}

// asOperator returns a copy of r with the operator's rights and the given Kind. It drops the
// credentials of any user who is logged in at the same browser.
func asOperator(r *http.Request, kind httpd.Audience) *http.Request {
	v := listen.From(r)
	v.Vouch()
	v.Operator = true
	r = r.Clone(v.With(context.WithValue(r.Context(), kindKey{}, kind)))
	r.Header.Del("Cookie")
	r.Header.Del("Authorization")
	return r
}
