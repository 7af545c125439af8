package api

import (
	"maps"
	"net/http"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/drawers"
	"outrider/node/api/find"
	"outrider/node/api/talk"
	"outrider/node/api/transfers"
)

// talkRoutes binds the calls of packages talk, find and drawers.
func talkRoutes(m *router) {
	calls := talk.Calls()
	maps.Copy(calls, find.Calls())
	maps.Copy(calls, drawers.Calls())
	maps.Copy(calls, transfers.Calls())
	for pattern, call := range calls {
		m.user(pattern, func(w http.ResponseWriter, r *http.Request, ses *session) error {
			out, err := call(talkRequest(w, r, ses, m.timeouts.Progress))
			if err == nil && out == nil {
				w.WriteHeader(http.StatusNoContent)
			} else if err == nil {
				writeSqueezed(w, r, out)
			}
			return err
		})
	}
	m.user("POST /v1/messages/{id}/forward", func(w http.ResponseWriter, r *http.Request, ses *session) error {
		sent, err := find.Forward(talkRequest(w, r, ses, m.timeouts.Progress))
		return created(w, sent, err)
	})
	m.user("GET /v1/export", func(w http.ResponseWriter, r *http.Request, ses *session) error {
		return find.Export(w, talkRequest(w, r, ses, m.timeouts.Progress), m.timeouts.Progress)
	})
}

func talkRequest(w http.ResponseWriter, r *http.Request, ses *session, progress time.Duration) talk.Request {
	return talk.Request{
		Request: r, User: ses.user.Talk(), View: messageView, Row: conversationView,
		Once:   func() (string, error) { return onceOf(r) },
		Query:  func(known ...string) (map[string]string, error) { return queryOf(r, known...) },
		Whom:   func(to, in string) (identity.Conversation, error) { return conversationOf(r, ses.user, to, in) },
		Hidden: func(c identity.Conversation) bool { return hidden(r, c) },
		Body: func(into any) error {
			if into == nil {
				return emptyBody(r)
			}
			return decodeJSON(r, into)
		},
		Patiently: func(work func()) {
			rc := http.NewResponseController(w)
			_, _ = rc.SetReadDeadline(time.Time{}), rc.SetWriteDeadline(time.Time{})
			work()
			_ = rc.SetWriteDeadline(time.Now().Add(progress))
		},
	}
}
