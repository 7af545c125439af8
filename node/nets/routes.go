package nets

import (
	"net/http"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the routes for push-to-talk.
func Routes(n *Nets) (t httpd.Table) {
	t.Handle("GET /v1/rooms/{in}/net", httpd.Active, func(w http.ResponseWriter, r *httpd.Request) error {
		in, err := identity.ParseConversation(r.PathValue("in"))
		if err != nil {
			return httpd.BadRequest("the path must name a group or room, as its field in does")
		}
		if !strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
			w.Header().Set("Upgrade", "websocket")
			return httpd.Fail(http.StatusUpgradeRequired, "upgrade", "this endpoint needs a WebSocket upgrade", "")
		}
		// A browser cannot set X-Outrider on a WebSocket, but always sends Origin, which the server
		// has already checked.
		if r.Logins.ByCookie(r) && r.Header.Get("Origin") == "" {
			return httpd.Fail(http.StatusForbidden, "missing_origin", "a request with a cookie must carry Origin", "programs send their token as Authorization: Bearer")
		}
		n.Serve(w, r.Request, Caller{User: r.User, In: in, Ended: r.Session.Ended(), Alive: r.Session.Alive})
		return nil
	}, httpd.PerItem("audio"), httpd.PerItem("guests")).Describe(httpd.Doc{
		Summary: "Open the push-to-talk WebSocket", Status: 101,
		Text: "Without the WebSocket upgrade, the response is `426 upgrade`. With a cookie, the request needs `Origin`.",
	})
	return t
}
