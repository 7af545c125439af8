package admin

import (
	"context"
	"net/http"

	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// Admins is the service behind AdminRoutes: the list of admins, the network's recovery sheet,
// and team links. [Council] implements it.
type Admins interface {
	List(ctx context.Context) (wire.Admins, error)
	Add(ctx context.Context, q wire.NewAdmin) (wire.Admin, error)
	Remove(ctx context.Context, q wire.AdminRemoval) (wire.RemovedAdmin, error)
	Sheet(ctx context.Context, q wire.NetworkSheet) (wire.NetworkSheet, error)
	ConfirmSheet(ctx context.Context, q wire.NetworkSheet) (wire.NetworkSheet, error)
	InviteTeam(ctx context.Context, q wire.NewTeam) (wire.TeamLink, error)
}

// AdminRoutes returns the routes for managing admins.
func AdminRoutes(a Admins) (t httpd.Table) {
	t.Handle("GET /v1/network/admins", httpd.Monitors, func(w http.ResponseWriter, r *httpd.Request) error {
		out, err := a.List(r.Context())
		if err == nil {
			httpd.WriteJSON(w, http.StatusOK, out)
		}
		return err
	})
	t.Handle("POST /v1/network/admins", httpd.Admins, httpd.Posted(a.Add))
	t.Handle("POST /v1/network/admins/remove", httpd.Admins, httpd.Posted(a.Remove))
	t.Handle("POST /v1/network/sheet", httpd.Admins, httpd.Posted(a.Sheet))
	t.Handle("POST /v1/network/sheet/confirm", httpd.Admins, httpd.Posted(a.ConfirmSheet))
	t.Handle("POST /v1/network/teams", httpd.Admins, httpd.Posted(a.InviteTeam))
	return t
}
