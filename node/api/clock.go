package api

import (
	"context"
	"net/http"
	"time"

	"outrider/node/api/wire"
)

// ServeClock adds the endpoint with which the operator confirms the node's clock.
func ServeClock(confirm func(ctx context.Context, now time.Time) error) Feature {
	return func(m *router) {
		m.operator("POST /v1/clock/confirm", func(w http.ResponseWriter, r *http.Request) error {
			var in wire.ClockConfirmation
			if err := decodeJSON(r, &in); err != nil {
				return err
			}
			if err := confirm(r.Context(), in.Now); err != nil {
				return err
			}
			writeJSON(w, http.StatusOK, in)
			return nil
		})
	}
}
