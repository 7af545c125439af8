package api

import (
	"context"
	"net/http"

	"outrider/atak/cot"
	"outrider/mesh/identity"
	"outrider/node/api/objects"
	"outrider/node/api/picture"
	"outrider/node/chat"
)

// pictureRoutes binds the calls of package picture.
func pictureRoutes(m *router) {
	bind := func(pattern string, call func(picture.Request, http.ResponseWriter) error) {
		m.user(pattern, func(w http.ResponseWriter, r *http.Request, ses *session) error {
			tracker, ok := ses.user.Talk().(chat.Tracker)
			if !ok {
				return chat.ErrNotFound
			}
			return call(picture.Request{
				Request: r, Tracker: tracker, Places: ses.user.Places,
				Objects: func(ctx context.Context) ([]cot.Event, error) { return objects.Events(ctx, ses.user.Talk().Items()) },
				Hidden:  func(c identity.Conversation) bool { return hidden(r, c) },
			}, w)
		})
	}
	bind("GET /v1/picture", picture.Request.Export)
	bind("GET /v1/tracks", func(r picture.Request, w http.ResponseWriter) error {
		out, err := r.Tracks()
		if err == nil {
			writeJSON(w, http.StatusOK, out)
		}
		return err
	})
}
