package access

import (
	"cmp"
	"context"
	"io"
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/invite"
	"outrider/offline/policy"
)

// Routes returns the routes for suspension and the login screen's content.
func Routes(g *Guard, suspend func(ctx context.Context, q wire.Suspension, suspended bool) (wire.Suspended, error)) (t httpd.Table) {
	a := accessRoutes{g, suspend}
	t.Handle("GET /v1/login", httpd.Public, httpd.JSON(a.screen)).Describe(httpd.Doc{
		Summary: "Get the content of the login screen", Response: wire.LoginScreen{},
		Text: "Returns `text` (the paragraphs of the login screen), `logo` (whether there is a PNG logo), `sso` (whether " +
			"there is single sign-on), `no_phones` (whether the group `default` forbids remembered browsers) and " +
			"`visits` (whether users of other nodes can log in). `network` is the network's name. `node` is the name that an " +
			"admin gave this node; without one, or with the preset `opsec`, it is the start of the node's id.",
	})
	t.Handle("GET /v1/login/logo", httpd.Public, a.logo).Describe(httpd.Doc{
		Summary: "Get the logo of the login screen", Response: httpd.MediaType("image/png"),
	})
	t.Handle("POST /v1/admin/suspend", httpd.Admins, a.order(true)).Describe(httpd.Doc{
		Summary: "Suspend users", Request: wire.Suspension{}, Response: wire.Suspended{},
		Text: "Takes `names` (or ids), `dry_run` and `admin_password`, and returns `names`. If a name is unknown, nothing " +
			"changes.",
	})
	t.Handle("POST /v1/admin/resume", httpd.Admins, a.order(false)).Describe(httpd.Doc{
		Summary: "End suspensions and lockouts", Request: wire.Suspension{}, Response: wire.Suspended{},
		Text: "Takes and returns the same as `POST /v1/admin/suspend`.",
	})
	return t
}

type accessRoutes struct {
	guard   *Guard
	suspend func(context.Context, wire.Suspension, bool) (wire.Suspended, error)
}

func (a accessRoutes) screen(*httpd.Request) (any, error) {
	s := a.guard.Network()
	return wire.LoginScreen{
		Text: policy.SplitLines(s.LoginText), Logo: s.LoginLogo != "", SSO: s.SSOProvider != "", NoPhones: s.NoRememberBrowsers || s.Reauthenticate, Visits: s.Visits,
		Network: a.guard.node.Roster.Root().Name(), Node: a.guard.publicName(),
	}, nil
}

// publicName returns this node's name for anybody who reaches it. It never falls back to a user's name.
func (g *Guard) publicName() string {
	id := g.node.Home.ID()
	if g.node.Roster.Root().Preset() == identity.PresetOpsec {
		return id.Short()
	}
	return cmp.Or(g.node.GivenName(id), id.Short())
}

func (a accessRoutes) logo(w http.ResponseWriter, _ *httpd.Request) error {
	logo := a.guard.Network().LoginLogo
	if logo == "" {
		return httpd.Fail(http.StatusNotFound, "not_found", "this network has no logo", "an admin sets the policy option --login-logo")
	}
	w.Header().Set("Content-Type", "image/png")
	_, _ = io.WriteString(w, logo) // a client that is gone needs no answer
	return nil
}

func (a accessRoutes) order(suspended bool) httpd.Handler {
	return httpd.JSON(func(r *httpd.Request) (any, error) {
		var in wire.Suspension
		if err := r.Decode(&in); err != nil {
			return nil, err
		}
		if len(in.Names) == 0 || len(in.Names) > invite.MaxPeople || len(in.AdminPassword) > httpd.MaxPassword {
			return nil, httpd.BadRequest("names has 1 to %d names or ids, and admin_password at most %d bytes", invite.MaxPeople, httpd.MaxPassword)
		}
		return a.suspend(r.Context(), in, suspended)
	})
}
