package admin

import (
	"context"
	"net/http"

	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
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
	}).Describe(httpd.Doc{
		Summary: "List admins", Response: wire.Admins{},
		Text: "Returns `admins`, each with `id`, `role`, `node`, `name`, `here` and `removed`. `role` is `full`, `invite`, " +
			"`policy` or `read`. A request that the role does not cover, and any request of a removed admin, gets " +
			"`403 not_allowed`. `root_here` says that the root key is on this node. `secret_stale` says that a revoked party " +
			"may have the newest network secret. The next secret is created when a key with the role `full` or `policy` is " +
			"opened.",
	})
	t.Handle("POST /v1/network/admins", httpd.Admins, httpd.Posted(a.Add)).Describe(httpd.Doc{
		Summary: "Add an admin", Request: wire.NewAdmin{}, Response: wire.Admin{},
		Text: "Creates an admin key on this node, and returns that admin. Takes `words` (the network's recovery phrase; " +
			"`401 bad_words`), `role`, `replace` and the new `admin_password`. Without `replace`, a node that has an admin " +
			"returns `409 exists`.",
	})
	t.Handle("POST /v1/recovery/admin", httpd.Member, httpd.JSON(func(r *httpd.Request) (any, error) {
		var in wire.NewAdmin
		if err := httpd.SecretBody(r, &in); err != nil {
			return nil, err
		}
		return a.Add(r.Context(), in)
	})).Describe(httpd.Doc{
		Summary: "Add an admin from a phone", Request: wire.NewAdmin{}, Response: wire.Admin{},
		Text: "Does the same as `POST /v1/network/admins` for a member who has the network's recovery phrase.",
	})
	t.Handle("POST /v1/network/admins/remove", httpd.Admins, httpd.Posted(a.Remove)).Describe(httpd.Doc{
		Summary: "Remove an admin", Request: wire.AdminRemoval{}, Response: wire.RemovedAdmin{},
		Text: "Takes `who`, `words`, `keep_node`, `without`, `dry_run` and `admin_password`. Returns `admin`, `generation`, and " +
			"that admin's decisions as `kept` and `dropped`. Each has `id`, `name` and a `kind`: `users`, `nodes`, `links`, " +
			"`groups`, `operators` or `revocations`. `without` has up to 256 names, ids or kinds to drop. `dry_run` needs neither `words` " +
			"nor the password.",
	})
	t.Handle("POST /v1/network/sheet", httpd.Admins, httpd.Posted(a.Sheet)).Describe(httpd.Doc{
		Summary: "Get the network's recovery phrase", Request: wire.NetworkSheet{}, Response: wire.NetworkSheet{},
		Text: "Takes `admin_password`. Returns `words` while the root key is on this node, and otherwise `409 wrong_state`.",
	})
	t.Handle("POST /v1/network/sheet/confirm", httpd.Admins, httpd.Posted(a.ConfirmSheet)).Describe(httpd.Doc{
		Summary: "Confirm the network's recovery phrase", Request: wire.NetworkSheet{}, Response: wire.NetworkSheet{},
		Text: "Takes `words` and `admin_password`, and erases the root key from this node.",
	})
	t.Handle("POST /v1/network/teams", httpd.Admins, httpd.Posted(a.InviteTeam)).Describe(httpd.Doc{
		Summary: "Create a team's join link", Request: wire.NewTeam{}, Response: wire.TeamLink{},
		Text: "Takes `name`, `uses` or `names`, `ttl_s`, `guest`, `no_operate`, `addrs` and `admin_password`. The link has a ticket for each " +
			"of 1 to 100 people: `uses` people called `name`-1 and so on, or `names` of up to 24 bytes. Returns `link`, " +
			"`password`, `expires`, `names`, `addrs` and `operates`. `outrider join --as NAME` uses one person's ticket.",
	})
	return t
}
