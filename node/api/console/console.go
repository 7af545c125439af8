// Package console gives the admin page access to the admin endpoints, and writes
// every admin action to the audit log, whether it came from that page or from a
// command.
//
// An endpoint needs nothing of its own for that. The admin page's session stands in for the
// socket at the routes that admit it, and for the password wherever the key is opened (package
// warden).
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
	"outrider/node/internal/httpd"
	"outrider/node/warden"
)

// An Office is where the admin's key decides.
type Office interface {
	// Key opens the admin's key.
	Key(ctx context.Context, password []byte) (home.Signer, error)
	// SignOut has a user's sessions ended on all nodes.
	SignOut(ctx context.Context, who string, password []byte) (wire.SignedOut, error)
	// RevokeMany revokes all of a list at once, or nobody.
	RevokeMany(ctx context.Context, q wire.AdminAct) (wire.RevokedMany, error)
}

// A Roster is what the network has said.
type Roster interface {
	KeyRevoked(identity.PublicKey) bool
	Removed(admin identity.Certificate) bool
	// SignOuts tells for each user a value that changes with every order to end their sessions.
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

	// Audit reads the log of all admins. If it or its result is nil, this node's own is shown.
	Audit func(before int64, limit int) (*wire.AdminRecord, error)
}

// Door is what a Console needs of the interface that it is part of.
type Door struct {
	Guesses *listen.Guesses
	Body    func(r *http.Request, into any) error
	Code    func(error) string    // as an error is answered
	Lock    func(identity.UserID) // ends a user's sessions here
}

// A Console is safe for concurrent use.
type Console struct {
	Deps
	door   Door
	warden warden.Warden
	seat   seat
	locks  locks
	obeyed map[identity.UserID]uint64 // Run's alone
}

// New returns a console without a session.
func New(d Deps, door Door) *Console {
	if d.Now == nil {
		d.Now = time.Now
	}
	return &Console{Deps: d, door: door, warden: warden.Of(d.Home).At(d.Now), obeyed: d.Roster.SignOuts()}
}

// Run ends the sessions that an admin has ordered to end, until ctx ends, and then the
// admin's own. Orders from before the start have nothing left to end.
func (c *Console) Run(ctx context.Context) error {
	defer c.seat.end(nil)
	for {
		changed := c.Roster.Changed()
		for user, mark := range c.Roster.SignOuts() {
			if c.obeyed[user] != mark {
				c.obeyed[user] = mark
				c.door.Lock(user)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
		select { // a thousand changes come at once
		case <-ctx.Done():
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// adminPaths are the paths below which changes are written to the audit log.
var adminPaths = []string{
	"/v1/admin", "/v1/network", "/v1/configs", "/v1/nodes", "/v1/updates", "/v1/federation", "/v1/petitions",
}

func below(path string, list []string) bool {
	return slices.ContainsFunc(list, func(p string) bool { return path == p || strings.HasPrefix(path, p+"/") })
}

func ofAdmin(path string) bool { return below(path, adminPaths) || path == "/v1/codes" }

func reads(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

func refuse(status int, code, message, hint string) *wire.Error {
	return &wire.Error{Status: status, Code: code, Message: message, Hint: hint}
}

func invalid(format string, args ...any) *wire.Error {
	return refuse(http.StatusBadRequest, "bad_request", fmt.Sprintf(format, args...), "")
}

var (
	errNoSession = refuse(http.StatusUnauthorized, "no_admin_session", "the admin's session is over, or the token was revoked", "log in again at /admin/")
	errPlain     = refuse(http.StatusForbidden, "tls_required", "the admin page works on the node itself, or over https", "use the https address that `outrider web` prints")
	errUnmeant   = refuse(http.StatusForbidden, "missing_header", "the request lacks Origin, or the header X-Outrider: 1", "programs use the node's socket")
)

func private(r *http.Request) error {
	if r.TLS == nil && !listen.Loopback(r) {
		return errPlain
	}
	return nil
}

// meant refuses what our own page has not sent. listen.Gate has compared Origin.
func meant(r *http.Request) error {
	if !reads(r) && (r.Header.Get("X-Outrider") != "1" || r.Header.Get("Origin") == "") {
		return errUnmeant
	}
	return private(r)
}

// Authenticate checks an admin's session or token, and hands the request to next, which must
// authorise it by its [Kind]. An error means that nothing was answered.
func (c *Console) Authenticate(w http.ResponseWriter, r *http.Request, next http.Handler) error {
	token, bearer := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	switch {
	case r.URL.Path == sessionPath:
		next.ServeHTTP(w, r)
	case listen.From(r).Operator:
		c.act(w, r, next, warden.Entry{Via: warden.ViaCommand}, nil)
	case r.Header.Get(wire.AdminHeader) != "":
		s, err := c.session(r)
		if err != nil {
			return err
		}
		c.act(w, asOperator(r, httpd.AdminPage), next, warden.Entry{Via: warden.ViaPage, From: listen.Source(r)}, s.pass)
	case bearer && (strings.HasPrefix(token, warden.TokenPrefix) || strings.HasPrefix(token, warden.ScopedTokenPrefix)):
		return c.serveToken(w, r, next, token)
	default:
		next.ServeHTTP(w, r)
	}
	return nil
}

// serveToken treats a token as the admin page within its scopes, and as read-only elsewhere.
func (c *Console) serveToken(w http.ResponseWriter, r *http.Request, next http.Handler, secret string) error {
	if err := private(r); err != nil {
		return err
	}
	t, ok := c.warden.Token(secret)
	if by, err := identity.ParseCertificate(t.By); !ok || err != nil || c.removed(by) {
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
	c.act(w, asOperator(r, httpd.AdminPage), next, warden.Entry{Via: warden.ViaToken, From: t.Label}, nil)
	return nil
}

func (c *Console) removed(admin identity.Certificate) bool {
	return c.Roster.Removed(admin) || c.Roster.KeyRevoked(admin.Key)
}

type kindKey struct{}

// Kind tells whether Authenticate found an admin's session or token. It is 0 otherwise.
func Kind(r *http.Request) httpd.Audience {
	kind, _ := r.Context().Value(kindKey{}).(httpd.Audience)
	return kind
}

// asOperator is the request without the user who may be logged in at the same browser.
func asOperator(r *http.Request, kind httpd.Audience) *http.Request {
	v := listen.From(r)
	v.Vouch()
	v.Operator = true
	r = r.Clone(v.With(context.WithValue(r.Context(), kindKey{}, kind)))
	r.Header.Del("Cookie")
	r.Header.Del("Authorization")
	return r
}
