package linkpreview

import (
	"errors"
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the routes for link previews. The given function returns a user's value of the
// policy option link-previews, which is empty if previews are off.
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
	}, httpd.PerItem("links"), httpd.PerItem("link-previews")).Describe(httpd.Doc{
		Summary: "Preview a web link", Request: wire.LinkPreview{}, Response: wire.LinkPreview{},
		Text: "The node fetches the first web address in `text`. It returns as `text` two lines to put below the message: " +
			"`> Title (host)` and `> Description`. No message is sent. `403 preview_off` if the policy option `link-previews` " +
			"does not name the host. `409 no_preview` if the site gives no title within 10 s and 512 KiB, or two previews are " +
			"already being made.",
	})
	return t
}
