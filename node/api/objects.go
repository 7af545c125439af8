package api

import (
	"net/http"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/objects"
)

// objectRoutes binds the calls of package objects.
func objectRoutes(m *router) {
	for pattern, call := range objects.Calls() {
		m.user(pattern, func(w http.ResponseWriter, r *http.Request, ses *session) error {
			out, err := call(objects.Request{
				Request: r, User: ses.user.Talk().Items(), Now: time.Now(),
				Whom: func(to, in string) (identity.Conversation, error) { return conversationOf(r, ses.user, to, in) },
				Body: func(into any) error {
					if into == nil {
						return emptyBody(r)
					}
					return decodeJSON(r, into)
				},
			})
			if err == nil && out == nil {
				w.WriteHeader(http.StatusNoContent)
			} else if err == nil {
				writeJSON(w, http.StatusOK, out)
			}
			return err
		})
	}
}
