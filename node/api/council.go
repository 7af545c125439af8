package api

import (
	"context"
	"net/http"

	"outrider/node/api/wire"
)

// Admins is who may decide in the network, and the sheet that says so.
type Admins interface {
	List(ctx context.Context) (wire.Admins, error)
	Add(ctx context.Context, q wire.NewAdmin) (wire.Admin, error)
	Remove(ctx context.Context, q wire.AdminRemoval) (wire.RemovedAdmin, error)
	Sheet(ctx context.Context, q wire.NetworkSheet) (wire.NetworkSheet, error)
	ConfirmSheet(ctx context.Context, q wire.NetworkSheet) (wire.NetworkSheet, error)
	InviteTeam(ctx context.Context, q wire.NewTeam) (wire.TeamLink, error)
}

// ServeAdmins adds the calls for admins.
func ServeAdmins(a Admins) Feature {
	return func(m *router) {
		m.operator("GET /v1/network/admins", func(w http.ResponseWriter, r *http.Request) error {
			out, err := a.List(r.Context())
			if err == nil {
				writeJSON(w, http.StatusOK, out)
			}
			return err
		})
		m.operator("POST /v1/network/admins", posted(a.Add))
		m.operator("POST /v1/network/admins/remove", posted(a.Remove))
		m.operator("POST /v1/network/sheet", posted(a.Sheet))
		m.operator("POST /v1/network/sheet/confirm", posted(a.ConfirmSheet))
		m.operator("POST /v1/network/teams", posted(a.InviteTeam))
	}
}

func posted[In, Out any](call func(context.Context, In) (Out, error)) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		var in In
		if err := decodeJSON(r, &in); err != nil {
			return err
		}
		out, err := call(r.Context(), in)
		if err == nil {
			writeJSON(w, http.StatusOK, out)
		}
		return err
	}
}
