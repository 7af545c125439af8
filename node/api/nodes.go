package api

import (
	"net/http"

	"outrider/node/api/nodes"
)

// ServeNodes adds the calls of package nodes, for the operator.
func ServeNodes(f nodes.Fleet) Feature {
	return func(m *router) {
		for pattern, call := range nodes.Calls(f, decodeJSON, m.timeouts.Progress) {
			m.operator(pattern, func(w http.ResponseWriter, r *http.Request) error {
				answer, err := call(w, r)
				if err == nil {
					writeJSON(w, http.StatusOK, answer)
				}
				return err
			})
		}
	}
}
