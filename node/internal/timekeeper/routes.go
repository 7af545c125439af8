package timekeeper

import (
	"context"
	"net/http"
	"time"

	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the routes for confirming the node's clock.
func Routes(confirm func(ctx context.Context, now time.Time) error) (t httpd.Table) {
	t.Handle("POST /v1/clock/confirm", httpd.Operator, func(w http.ResponseWriter, r *httpd.Request) error {
		var in wire.ClockConfirmation
		if err := r.Decode(&in); err != nil {
			return err
		}
		if err := confirm(r.Context(), in.Now); err != nil {
			return err
		}
		httpd.WriteJSON(w, http.StatusOK, in)
		return nil
	}).Describe(httpd.Doc{
		Summary: "Confirm the node's clock", Request: wire.ClockConfirmation{}, Response: wire.ClockConfirmation{},
		Text: "`now` confirms the clock, whatever dates the node has seen before. It works on any node. `409 wrong_state` if " +
			"the clock is more than an hour from `now`.",
	})
	return t
}
