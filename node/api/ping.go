package api

import (
	"context"
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// ServePing adds the endpoint with which the operator tests the path to a neighbour.
func ServePing(ping func(context.Context, identity.NodeID) wire.Ping) Feature {
	return func(m *router) {
		m.Handle("POST /v1/peers/{node}/ping", httpd.Operator, func(w http.ResponseWriter, r *httpd.Request) error {
			node, err := identity.ParseNodeID(r.PathValue("node"))
			if err != nil {
				return httpd.BadRequest("node must be a full node id")
			}
			result := ping(r.Context(), node)
			m.timeouts.Bound(w, r.Request) // a slow link may have used up the time for the response
			httpd.WriteJSON(w, http.StatusOK, result)
			return nil
		})
	}
}
