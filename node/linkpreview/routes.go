package linkpreview

import (
	"errors"
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// Routes returns the routes for link previews. hosts returns a user's value of the policy
// option link-previews, which is empty if previews are off.
func Routes(hosts func(identity.UserID) string) (t httpd.Table) {
	const hint = "an admin can allow them: outrider policy set GROUP --links on --link-previews HOST"
	maker := New()
	t.Handle("POST /v1/link-preview", httpd.Active, func(w http.ResponseWriter, r *httpd.Request) error {
		var body wire.LinkPreview
		if err := r.Decode(&body); err != nil {
			return err
		}
		p, err := maker.Make(r.Context(), body.Text, hosts(r.User))
		switch {
		case errors.Is(err, ErrHost):
			return httpd.Fail(http.StatusForbidden, "preview_off", err.Error(), hint)
		case errors.Is(err, ErrNoAddress):
			return httpd.BadRequest("%v", err)
		case err != nil:
			return httpd.Fail(http.StatusConflict, "no_preview", err.Error(), "the text can go without one")
		}
		httpd.WriteJSON(w, http.StatusOK, wire.LinkPreview{Text: p.Lines()})
		return nil
	}, httpd.PerItem("links"), httpd.PerItem("link-previews"))
	return t
}
