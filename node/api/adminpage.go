package api

import (
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/console"
)

// ServeConsole adds the admin page's session, the second factor and the record of acts.
func ServeConsole(d console.Deps) Feature {
	return func(m *router) {
		m.console = console.New(d, console.Door{
			Guesses: m.logins.guesses, Body: decodeJSON,
			Code: func(err error) string { return classify(err).Code },
			Lock: func(user identity.UserID) { m.logins.lockFor(errSignedOut, user) },
		})
		for pattern, call := range m.console.Entrance() {
			m.anybody(pattern, answering(call))
		}
		for pattern, call := range m.console.Calls() {
			m.operator(pattern, answering(call))
		}
	}
}

var errSignedOut = fail(http.StatusUnauthorized, "locked", "an admin has ended your sessions", "log in again")

func answering(call console.Call) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		out, err := call(w, r)
		if err == nil && out == nil {
			w.WriteHeader(http.StatusNoContent)
		} else if err == nil {
			writeJSON(w, http.StatusOK, out)
		}
		return err
	}
}
