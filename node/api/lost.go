package api

import (
	"context"
	"net/http"

	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// maxLost is how many users and devices one request names.
const maxLost = 256

// LossesTable returns the routes for revoking a lost node, users and devices.
func LossesTable(revoke func(context.Context, wire.Loss) (wire.LossReport, error)) (t httpd.Table) {
	t.Handle("POST /v1/admin/lost", httpd.Admins, func(w http.ResponseWriter, r *httpd.Request) error {
		var in wire.Loss
		if err := r.Decode(&in); err != nil {
			return err
		}
		switch n := len(in.Users) + len(in.Devices); {
		case in.Node == "" && n == 0, n > maxLost:
			return httpd.BadRequest("name a node, or 1 to %d users and devices", maxLost)
		case !in.DryRun && in.AdminPassword == "", len(in.AdminPassword) > httpd.MaxPassword:
			return httpd.BadRequest("admin_password must have 1 to %d bytes", httpd.MaxPassword)
		}
		out, err := revoke(r.Context(), in)
		if err == nil {
			httpd.WriteJSON(w, http.StatusOK, out)
		}
		return err
	})
	return t
}
