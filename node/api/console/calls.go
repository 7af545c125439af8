package console

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/identity/credentials"
	"outrider/node/warden"
	"outrider/offline/deeplink"
	"outrider/offline/invite"
	"outrider/offline/typed"
)

// Routes returns the endpoints of this package.
func (c *Console) Routes() httpd.Table {
	return slices.Concat(c.sessionRoutes(), c.adminRoutes(), c.passwordRoutes())
}

// sessionRoutes returns the routes that log the admin in and out. They are public, because
// their handlers check the admin's password or session themselves.
func (c *Console) sessionRoutes() (t httpd.Table) {
	t.Handle("POST "+sessionPath, httpd.Public, c.login).Describe(httpd.Doc{
		Summary: "Log in to the admin page", Request: wire.AdminAct{}, Response: wire.AdminSession{},
		Text: "Takes `admin_password`, over TLS or loopback, with `Origin` and `X-Outrider: 1`. It ends the previous session, " +
			"sets a cookie, and returns `token`, `key`, `roles`, `network` and `lock_in_s`. `roles` lists some of `issue`, " +
			"`revoke`, `config` and `federate`.\n\n" +
			"Requests of the session may have `Outrider-Time`, the time by the client's own clock (RFC 3339). While the node's " +
			"clock is not trusted, the lifetimes of join links and guests count from that time, if it is up to 400 days later.",
	})
	t.Handle("GET "+sessionPath, httpd.Public, c.current).Describe(httpd.Doc{
		Summary: "Get the admin's session", Response: wire.AdminSession{},
	})
	t.Handle("DELETE "+sessionPath, httpd.Public, c.logout).Describe(httpd.Doc{
		Summary: "Log out of the admin page",
		Text:    "On the socket, it ends any current session.",
	})
	return t
}

func (c *Console) adminRoutes() (t httpd.Table) {
	t.Handle("GET /v1/admin/record", httpd.Monitors, httpd.JSON(c.auditLog)).Describe(httpd.Doc{
		Summary: "Read the audit log", Query: "before limit", Response: wire.AdminRecord{},
		Text: "Returns `damaged`, `before`, and `limit` (1 to 500) `acts`, newest first. Pass `before` to get older ones. Each " +
			"has `at`, `via` (`page`, `command` or `token`), `from`, `act`, `about`, `changes` and `refused`. `act` is the " +
			"request's path without `/v1/`, or the command if no node was running. `refused` is an error's code. Dry runs and " +
			"malformed requests are not logged, and at most 30 failed logins in a row.\n\n" +
			"Another admin's action also has `admin` and `node`. `incomplete` means that another admin's node has not been " +
			"heard, or has entries that are not here yet.",
	})
	t.Handle("GET /v1/admin/second", httpd.Admins, httpd.JSON(c.secondFactor)).Describe(httpd.Doc{
		Summary: "Get the state of 2FA", Response: wire.SecondFactor{},
		Text: "Returns `on`, `paper_left` (unused backup codes) and `paper_only`.",
	})
	t.Handle("POST /v1/admin/second/begin", httpd.Admins, c.withKey(needsTypedPassword, c.beginSecond)).Describe(httpd.Doc{
		Summary: "Start setting up 2FA", Request: wire.AdminAct{}, Response: wire.NewSecond{},
		Text: "Takes the typed `admin_password`; a session cannot stand in for it. Returns `secret` and `link` for an " +
			"authenticator app.",
	})
	t.Handle("POST /v1/admin/second/confirm", httpd.Admins, c.withKey(sessionSuffices, c.confirmSecond)).Describe(httpd.Doc{
		Summary: "Turn 2FA on", Request: wire.AdminAct{}, Response: wire.NewSecond{},
		Text: "Takes `admin_password` and `code`, and `time` if the app's clock differs from the node's. Returns ten backup " +
			"codes in `paper`. In a hardened network, tokens with scopes end.",
	})
	t.Handle("POST /v1/admin/second/end", httpd.Admins, c.withKey(needsTypedPassword, func(wire.AdminAct, home.Signer) (any, error) { return nil, c.warden.EndSecond() })).Describe(httpd.Doc{
		Summary: "Turn 2FA off", Request: wire.AdminAct{},
		Text: "Takes the typed `admin_password`; a session cannot stand in for it.",
	})
	t.Handle("GET /v1/admin/locks", httpd.Admins, httpd.JSON(func(*httpd.Request) (any, error) { return c.lockouts.list(c.Now()), nil })).Describe(httpd.Doc{
		Summary: "List addresses locked out of the admin page", Response: wire.AdminLocks{},
		Text: "Returns `locks`, each with `from`, `attempts` and `locked`. `afar` says that all other machines are locked out. " +
			"The socket is never locked, and a login with a backup code passes a lockout.",
	})
	t.Handle("POST /v1/admin/locks/end", httpd.Admins, c.withKey(sessionSuffices, func(wire.AdminAct, home.Signer) (any, error) { c.lockouts.reset(); return nil, nil })).Describe(httpd.Doc{
		Summary: "End all lockouts", Request: wire.AdminAct{},
		Text: "Takes `admin_password`.",
	})
	t.Handle("GET /v1/admin/tokens", httpd.Admins, httpd.JSON(c.tokens)).Describe(httpd.Doc{
		Summary: "List admin tokens", Response: wire.AdminTokens{},
		Text: "Returns `tokens`, each with `label` and `made`, and in a hardened network `expires`.",
	})
	t.Handle("POST /v1/admin/tokens", httpd.Admins, c.withKey(sessionSuffices, c.newToken)).Describe(httpd.Doc{
		Summary: "Create an admin token", Request: wire.AdminAct{}, Response: wire.AdminToken{},
		Text: "Takes `label`, `admin_password` and optionally `scope`, a list separated by spaces. A token with scopes needs " +
			"the typed password. Returns `label` and `token`.",
	})
	t.Handle("POST /v1/admin/tokens/revoke", httpd.Admins, c.withKey(sessionSuffices, c.revokeToken)).Describe(httpd.Doc{
		Summary: "Revoke an admin token", Request: wire.AdminAct{},
		Text: "Takes `label` and `admin_password`.",
	})
	t.Handle("POST /v1/admin/signout", httpd.Admins, httpd.JSON(c.signOut)).Describe(httpd.Doc{
		Summary: "Sign a user out on every node", Request: wire.AdminAct{}, Response: wire.SignedOut{},
		Text: "Takes `who` and `admin_password`, sends a signed command to all nodes, and returns the user's `id` and `name`.",
	})
	t.Handle("POST /v1/admin/revocations", httpd.Admins, httpd.JSON(c.revokeMany)).Describe(httpd.Doc{
		Summary: "Revoke several users or nodes", Request: wire.AdminAct{}, Response: wire.RevokedMany{},
		Text: "Takes `kind`, `names`, `for_ever` (which must be true) and `admin_password`. Revokes all of up to 2,048 users or " +
			"nodes, or none. Returns `names`, `already` and `generation`. With `dry_run` it only reports who would be " +
			"revoked.",
	})
	t.Handle("POST /v1/admin/qr", httpd.Admins, httpd.JSON(c.drawLink)).Describe(httpd.Doc{
		Summary: "Draw a link as a QR code", Request: wire.AdminAct{}, Response: wire.DrawnLink{},
		Text: "Takes `link`. Returns `rows`: the QR code that the command line prints, as a text of `0` and `1` for each row.",
	})
	t.Handle("POST /v1/admin/list", httpd.Admins, httpd.JSON(c.previewPeopleList)).Describe(httpd.Doc{
		Summary: "Preview a list of people", Request: wire.AdminAct{}, Response: wire.ReadList{},
		Text: "`file` is a spreadsheet of up to 190 kB, in base64. Returns `rows`, each with `line`, `name`, `groups`, `guest` " +
			"and `known`, the existing users with that name. `columns` (`letter`, `heading`, `use`) and `notes` say how the " +
			"file was read.",
	})
	return t
}

// Maximum lengths in bytes of a user's name or id, and of a token's label.
const (
	maxWho   = 256
	maxLabel = 64
)

// decodeBody reads and validates the request body that all /v1/admin endpoints of this package share.
func (c *Console) decodeBody(r *httpd.Request) (in wire.AdminAct, err error) {
	if err := c.server.Body(r.Request, &in); err != nil {
		return in, err
	}
	if len(in.AdminPassword) > maxPassword || len(in.Who) > maxWho {
		return in, invalid("a password has at most %d bytes, a name %d", maxPassword, maxWho)
	}
	if in.DryRun && r.URL.Path != "/v1/admin/revocations" {
		return in, invalid("this endpoint has no dry_run")
	}
	return in, nil
}

// Arguments for withKey. Starting the setup of two-factor authentication (2FA), or ending 2FA,
// needs the typed password, so that an unattended admin page cannot change how the admin logs
// in.
const (
	sessionSuffices    = false
	needsTypedPassword = true
)

// withKey returns a handler that opens the admin key with the request's admin_password and then
// calls action. A key that was left unlocked is not enough. With needTyped, an admin session
// cannot stand in for the password.
func (c *Console) withKey(needTyped bool, action func(wire.AdminAct, home.Signer) (any, error)) httpd.Handler {
	return httpd.JSON(func(r *httpd.Request) (any, error) {
		in, err := c.decodeBody(r)
		password := []byte(in.AdminPassword)
		switch {
		case err != nil:
			return nil, err
		case len(password) == 0:
			return nil, invalid("admin_password is needed")
		case needTyped && warden.Typed(password) != nil:
			return nil, warden.ErrTypePassword
		}
		key, err := c.Office.Key(r.Context(), password)
		if err != nil {
			return nil, err
		}
		return action(in, key)
	})
}

// auditLog serves GET /v1/admin/record.
func (c *Console) auditLog(r *httpd.Request) (any, error) {
	number := func(name string, otherwise int64) int64 {
		text := r.URL.Query().Get(name)
		n, err := strconv.ParseInt(text, 10, 64)
		if text == "" {
			return otherwise
		} else if err != nil {
			return -1
		}
		return n
	}
	before, limit := number("before", 0), number("limit", 50)
	if before < 0 || limit < 1 || limit > 500 {
		return nil, invalid("limit is 1 to 500, and before what the last answer gave")
	}
	if c.Audit != nil {
		if all, err := c.Audit(before, int(limit)); all != nil {
			return *all, err
		} else if err != nil {
			return nil, err
		}
	}
	p, err := c.warden.Record(before, int(limit))
	out := wire.AdminRecord{Acts: []wire.NotedAct{}, Damaged: p.Damaged, Before: p.Before}
	for _, e := range p.Entries {
		out.Acts = append(out.Acts, wire.NotedAct{At: wire.At(e.At), Via: e.Via, From: e.From, Act: e.Act, About: e.About, Changes: e.Changes, Refused: e.Refused})
	}
	return out, err
}

// secondFactor serves GET /v1/admin/second, the state of two-factor authentication.
func (c *Console) secondFactor(*httpd.Request) (any, error) {
	s, err := c.warden.Second()
	return wire.SecondFactor{On: s.On, PaperLeft: s.Paper, PaperOnly: s.PaperOnly}, err
}

// beginSecond starts the setup of 2FA, and returns the secret for the authenticator app.
func (c *Console) beginSecond(wire.AdminAct, home.Signer) (any, error) {
	secret, link, err := c.warden.BeginSecond(c.Home.Network().Name)
	return wire.NewSecond{Secret: secret, Link: link}, err
}

// confirmSecond turns 2FA on if the app's code is right, and returns the backup codes.
func (c *Console) confirmSecond(in wire.AdminAct, _ home.Signer) (any, error) {
	paper, err := c.warden.ConfirmSecond(in.Code, in.Time.Time)
	if errors.Is(err, warden.ErrNotBegun) {
		err = apiError(http.StatusConflict, "wrong_state", err.Error(), "")
	}
	if err == nil && c.Guard.Hardened() { // they were made without this factor, and would bypass it
		if err := c.warden.RevokeTokens(func(t warden.Token) bool { return t.Scope != "" }); err != nil {
			c.Log.Error("2FA is on, but earlier admin tokens remain; revoke them", "err", err) // the backup codes must still be shown
		}
	}
	return wire.NewSecond{Paper: paper}, err
}

func (c *Console) tokens(*httpd.Request) (any, error) {
	list, err := c.warden.Tokens()
	out := wire.AdminTokens{Tokens: []wire.AdminToken{}}
	for _, t := range list {
		out.Tokens = append(out.Tokens, wire.AdminToken{Label: t.Label, Scope: t.Scope, Made: wire.At(time.Unix(t.Made, 0)), Expires: c.Expiry.Date(t.ID(), credentials.AdminToken)})
	}
	return out, err
}

func (c *Console) newToken(in wire.AdminAct, by home.Signer) (any, error) {
	if in.Label == "" || len(in.Label) > maxLabel || strings.ContainsFunc(in.Label, func(r rune) bool { return !unicode.IsGraphic(r) }) {
		return nil, invalid("label must be a line of 1 to %d bytes", maxLabel)
	}
	var token string
	var err error
	if in.Scope == "" {
		token, err = c.warden.NewToken(in.Label, by.Cert)
	} else {
		in.Scope, err = httpd.AdminScopes.Normalize(in.Scope)
		if err == nil {
			token, err = c.warden.NewScopedToken(in.Label, in.Scope, []byte(in.AdminPassword), by.Cert)
		}
	}
	if errors.Is(err, warden.ErrTokenLabel) || errors.Is(err, warden.ErrTokens) {
		err = apiError(http.StatusConflict, "wrong_state", err.Error(), "")
	}
	out := wire.AdminToken{Label: in.Label, Scope: in.Scope, Token: token}
	if t, ok := c.warden.Token(token); ok {
		out.Expires = c.Expiry.Date(t.ID(), credentials.AdminToken)
	}
	return out, err
}

func (c *Console) revokeToken(in wire.AdminAct, _ home.Signer) (any, error) {
	err := c.warden.RevokeToken(in.Label)
	if errors.Is(err, warden.ErrNoToken) {
		err = apiError(http.StatusNotFound, "not_found", err.Error(), "")
	}
	return nil, err
}

func (c *Console) signOut(r *httpd.Request) (any, error) {
	in, err := c.decodeBody(r)
	if err != nil {
		return nil, err
	}
	return c.Office.SignOut(r.Context(), in.Who, []byte(in.AdminPassword))
}

func (c *Console) revokeMany(r *httpd.Request) (any, error) {
	in, err := c.decodeBody(r)
	switch {
	case err != nil:
		return nil, err
	case in.Kind != "user" && in.Kind != "node":
		return nil, invalid("kind must be user or node")
	case len(in.Names) == 0 || len(in.Names) > invite.MaxPeople:
		return nil, invalid("names has 1 to %d names or ids", invite.MaxPeople)
	case !in.DryRun && !in.ForEver:
		return nil, invalid("revocation is permanent: set for_ever, or dry_run to see who is meant")
	}
	return c.Office.RevokeMany(r.Context(), in)
}

// drawLink returns a link's QR code for the admin page, the same code that the command line prints.
func (c *Console) drawLink(r *httpd.Request) (any, error) {
	in, err := c.decodeBody(r)
	if err != nil {
		return nil, err
	}
	code, err := deeplink.QR(in.Link)
	if err != nil {
		return nil, invalid("this link fits no QR code")
	}
	var out wire.DrawnLink
	for y := range code.Size {
		row := bytes.Repeat([]byte{'0'}, code.Size)
		for x := range row {
			if code.Black(x, y) {
				row[x] = '1'
			}
		}
		out.Rows = append(out.Rows, string(row))
	}
	return out, nil
}

// previewPeopleList parses an uploaded spreadsheet of people to invite, as the command line
// does locally. Each row lists the existing users with that name.
func (c *Console) previewPeopleList(r *httpd.Request) (any, error) {
	in, err := c.decodeBody(r)
	if err != nil {
		return nil, err
	}
	list, err := invite.Parse(in.File, func(name string) error {
		if err := home.CheckName(name); err != nil {
			return fmt.Errorf("%.40q: %s", name, strings.TrimPrefix(err.Error(), "home: "))
		}
		return nil
	})
	if err != nil {
		return nil, invalid("%v", err)
	}
	roll, err := c.People(r.Context())
	known := map[string][]wire.Listed{}
	for _, p := range roll.People {
		known[typed.NameKey(p.Name)] = append(known[typed.NameKey(p.Name)], p)
	}
	out := wire.ReadList{Notes: list.Notes}
	for _, c := range list.Columns {
		out.Columns = append(out.Columns, wire.ListColumn(c))
	}
	for _, p := range list.People {
		out.Rows = append(out.Rows, wire.ListRow{Line: p.Line, Name: p.Name, Groups: p.Groups, Guest: p.Guest, Known: known[typed.NameKey(p.Name)]})
	}
	return out, err
}
