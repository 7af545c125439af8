package reach

import (
	"context"
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// Routes returns the routes for testing the path to a neighbour.
func Routes(ping func(context.Context, identity.NodeID) wire.Ping) (t httpd.Table) {
	t.Handle("POST /v1/peers/{node}/ping", httpd.Operator, func(w http.ResponseWriter, r *httpd.Request) error {
		node, err := identity.ParseNodeID(r.PathValue("node"))
		if err != nil {
			return httpd.BadRequest("node must be a full node id")
		}
		result := ping(r.Context(), node)
		r.RenewDeadlines(w) // a slow link may have used up the time for the response
		httpd.WriteJSON(w, http.StatusOK, result)
		return nil
	})
	return t
}
