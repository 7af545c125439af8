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
	}).Describe(httpd.Doc{
		Summary: "Ping a peer", Response: wire.Ping{},
		Text: "Opens a new authenticated connection to the node and sends one request, which is not relayed. Returns `node`, " +
			"`name`, `blocked`, `reached` and `time_us`. `time_us` includes the handshake, and is 0 unless `reached`.",
	})
	return t
}
