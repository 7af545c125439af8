package api

import (
	"errors"
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/linkpreview"
)

// ServeLinkPreviews adds the call that fetches the title of a web page. hosts tells a
// user's value of the switch link-previews; empty where they are off.
func ServeLinkPreviews(hosts func(identity.UserID) string) Feature {
	const hint = "an admin can allow them: outrider policy set GROUP --links on --link-previews HOST"
	maker := linkpreview.New()
	return func(m *router) {
		m.user("POST /v1/link-preview", func(w http.ResponseWriter, r *http.Request, ses *session) error {
			var body wire.LinkPreview
			if err := decodeJSON(r, &body); err != nil {
				return err
			}
			p, err := maker.Make(r.Context(), body.Text, hosts(ses.id))
			switch {
			case errors.Is(err, linkpreview.ErrHost):
				return fail(http.StatusForbidden, "preview_off", err.Error(), hint)
			case errors.Is(err, linkpreview.ErrNoAddress):
				return badRequest("%v", err)
			case err != nil:
				return fail(http.StatusConflict, "no_preview", err.Error(), "the text can go without one")
			}
			writeJSON(w, http.StatusOK, wire.LinkPreview{Text: p.Lines()})
			return nil
		})
	}
}
