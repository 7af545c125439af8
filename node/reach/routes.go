package reach

import (
	"context"
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the routes for testing the path to a neighbour.
func Routes(ping func(context.Context, identity.NodeID) wire.Ping) httpd.Table {
	return RoutesWithUsers(ping, func(string) (identity.NodeID, bool) { return identity.NodeID{}, false })
}

// RoutesWithUsers is like Routes, and also accepts the name of a user whose node nodeOf finds.
func RoutesWithUsers(ping func(context.Context, identity.NodeID) wire.Ping, nodeOf func(user string) (identity.NodeID, bool)) (t httpd.Table) {
	t.Handle("POST /v1/peers/{node}/ping", httpd.Operator, func(w http.ResponseWriter, r *httpd.Request) error {
		node, err := identity.ParseNodeID(r.PathValue("node"))
		known := err == nil
		if !known {
			node, known = nodeOf(r.PathValue("node"))
		}
		if !known {
			return httpd.BadRequest("node must be a full node id, or the name of a user of one other node")
		}
		result := ping(r.Context(), node)
		r.RenewDeadlines(w) // a slow link may have used up the time for the response
		httpd.WriteJSON(w, http.StatusOK, result)
		return nil
	}).Describe(httpd.Doc{
		Summary: "Ping a peer", Response: wire.Ping{},
		Text: "Opens a new authenticated connection to the node and sends one request, which is not relayed. Returns `node`, " +
			"`name`, `blocked`, `reached` and `time_us`. `time_us` includes the handshake, and is 0 unless `reached`.\n\n" +
			"`{node}` may also name a user: the node that the user joined with is tested, or else that of the certifying admin.",
	})
	return t
}
