package api

import (
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/talk"
)

// talkRoutes binds the calls of package talk.
func talkRoutes(m *router) {
	for pattern, call := range talk.Calls() {
		m.user(pattern, func(w http.ResponseWriter, r *http.Request, ses *session) error {
			out, err := call(talk.Request{
				Request: r, User: ses.user.Talk(), View: messageView,
				Once:   func() (string, error) { return onceOf(r) },
				Whom:   func(to, in string) (identity.Conversation, error) { return conversationOf(r, ses.user, to, in) },
				Hidden: func(c identity.Conversation) bool { return hidden(r, c) },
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
