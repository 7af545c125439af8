package configlink

import (
	"context"
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/rules"
)

// Routes returns the routes for config links. Using one needs no session: the admin's signature authorises it.
func Routes(links Service) (t httpd.Table) {
	c := configLinkRoutes{links}
	t.Handle("GET /v1/admin/links", httpd.Admins, httpd.JSON(func(*httpd.Request) (any, error) {
		return wire.ConfigLinks{Links: append([]wire.ConfigLink{}, links.List()...)}, nil
	})).Describe(httpd.Doc{
		Summary: "List config links", Response: wire.ConfigLinks{},
		Text: "Returns the last 16 as `links`.",
	})
	t.Handle("POST /v1/admin/links", httpd.Admins, c.create).Describe(httpd.Doc{
		Summary: "Create a config link", Request: wire.NewConfigLink{}, Response: wire.ConfigLink{}, Status: 201,
		Text: "Takes `kind`, `admin_password`, optionally `ttl_s`, and the fields of that kind. Returns `id`, `kind`, `name`, " +
			"`link`, `made`, `expires`, `expired`, `changes` and `nodes`. Each node has `id`, `name`, `why` and a `state`: " +
			"`unconfirmed`, `trying`, `done`, `back`, `refused` or `superseded`. A `policy` with `all_groups` gives one link " +
			"for every security group, whose `name` is `all groups`.",
	})
	t.Handle("POST /v1/config-links/read", httpd.Public, c.open(false)).Describe(httpd.Doc{
		Summary: "Preview a config link", Request: wire.GivenConfig{}, Response: wire.OpenedLink{},
		Text: "Needs no session. Takes `link`, and for an exported policy `password` and `file`. Returns `kind`, `name`, " +
			"`network`, `signer`, `signer_key`, `expires`, `changes` (each with `field`, `from`, `to`, and `group` if groups differ), `known` (the node had " +
			"it before) and `local` (an exported policy, which does not spread).\n\n" +
			"A refusal is 422 with `link_expired`, `link_foreign`, `link_superseded`, `link_truncated`, `link_altered`, " +
			"`link_signer` (the admin was removed), `link_early` (not verifiable yet), `link_other` (not a config link) or " +
			"`link_password` (one is needed). Wrong passwords are rate-limited.",
	})
	t.Handle("POST /v1/config-links/apply", httpd.Public, c.open(true)).Describe(httpd.Doc{
		Summary: "Apply a config link", Request: wire.GivenConfig{}, Response: wire.OpenedLink{},
		Text: "As `POST /v1/config-links/read`, but applies the link.",
	})
	return t
}

type configLinkRoutes struct {
	links Service
}

func (c configLinkRoutes) create(w http.ResponseWriter, r *httpd.Request) (err error) {
	var in wire.NewConfigLink
	if err := r.Decode(&in); err != nil {
		return err
	}
	var policy rules.NewConfig
	switch {
	case len(in.AdminPassword) > httpd.MaxPassword:
		return httpd.BadRequest("a password has at most %d bytes", httpd.MaxPassword)
	case (in.Kind == wire.LinkPolicy) != (in.Policy != nil):
		return httpd.BadRequest("the kind policy needs the field policy, and no other kind takes it")
	case in.Policy != nil && (in.Policy.DryRun || in.Policy.Again || in.Policy.Password != ""):
		return httpd.BadRequest("a config link takes no dry_run, again or password")
	case in.Policy != nil && !in.Policy.AllGroups:
		if policy, err = rules.ParseNewConfig(*in.Policy); err != nil {
			return err
		}
	}
	out, err := c.links.Make(r.Context(), in, policy)
	if err == nil {
		httpd.WriteJSON(w, http.StatusCreated, out)
	}
	return err
}

func (c configLinkRoutes) open(apply bool) httpd.Handler {
	return httpd.JSON(func(r *httpd.Request) (out any, err error) {
		var in wire.GivenConfig
		if err := httpd.SecretBody(r, &in); err != nil {
			return nil, err
		}
		if in.Link == "" || len(in.Link) > rules.MaxLink || len(in.Password) > httpd.MaxPassword {
			return nil, httpd.BadRequest("link, of at most %d bytes, is needed", rules.MaxLink)
		}
		open := func() (err error) {
			out, err = c.links.Open(r.Context(), rules.GivenConfig{Link: in.Link, Password: []byte(in.Password), File: in.File}, apply)
			return err
		}
		if in.Password == "" {
			err = open()
		} else {
			err = r.Logins.Attempt(r, "a policy link from "+listen.Source(r.Request), "too many attempts", open)
		}
		return out, err
	})
}

// CardRoutes returns the routes for the cards that admins print.
func CardRoutes(self identity.NodeID, card func(context.Context, identity.NodeID) wire.ReportedCard) (t httpd.Table) {
	t.Handle("GET /v1/admin/cards/{node}", httpd.Admins, httpd.JSON(func(r *httpd.Request) (any, error) {
		if r.PathValue("node") == "self" {
			return card(r.Context(), self), nil
		}
		id, err := identity.ParseNodeID(r.PathValue("node"))
		if err != nil {
			return nil, httpd.BadRequest("the path needs a node's id, or self")
		}
		return card(r.Context(), id), nil
	})).Describe(httpd.Doc{
		Summary: "Get the card that a node has reported", Response: wire.ReportedCard{},
		Text: "For a node's id or `self`, returns `card` with `urls`, `fingerprint`, `wifi` and `wifi_password`. Another node's " +
			"card is absent until that node has answered a `POST /v1/nodes/ask` that names it. `at` is the time of that " +
			"answer.",
	})
	return t
}
