package timekeeper

import (
	"context"
	"net/http"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/admin/panel"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the routes for confirming the node's clock, and for reporting a phone's.
func Routes(confirm func(ctx context.Context, now time.Time) error, phone func(identity.UserID, time.Time)) (t httpd.Table) {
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
			"both the machine's clock and the time that the node shows are more than an hour from `now`.",
	})
	t.Handle("POST /v1/clock/phone", httpd.Users, func(w http.ResponseWriter, r *httpd.Request) error {
		var in wire.ClockConfirmation
		if err := r.Decode(&in); err != nil {
			return err
		}
		if err := panel.CheckPhoneTime(in.Now, false); err != nil {
			return err
		}
		if r.Kind&httpd.Member != 0 {
			phone(r.User, in.Now.Add(time.Since(r.Received)))
		}
		w.WriteHeader(http.StatusNoContent)
		return nil
	}).Describe(httpd.Doc{
		Summary: "Report the time of a member's device", Request: wire.ClockConfirmation{}, Status: http.StatusNoContent,
		Text: "`now` is what the client's own clock shows. A node without a better source shows that time provisionally, and " +
			"passes it on. A guest's is ignored. Never send a time that was taken from the node.",
	})
	return t
}
