package api

import (
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/console"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/internal/httpapi/httpd"
)

// ServeConsole adds the endpoints for the admin page's session, two-factor authentication and
// the audit log.
func ServeConsole(d console.Deps) Feature {
	return func(m *router) {
		m.console = console.New(d, console.Door{
			Guesses: m.logins.guesses, Body: httpd.DecodeJSON,
			Code: func(err error) string { return apierr.Classify(err).Code },
			Lock: func(user identity.UserID) { m.logins.lockFor(errSignedOut, user) },
		})
		m.Include(m.console.Routes())
	}
}

var errSignedOut = httpd.Fail(http.StatusUnauthorized, "locked", "an admin has ended your sessions", "log in again")
