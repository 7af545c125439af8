package api

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/api/conferences"
	"outrider/node/api/listen"
	"outrider/node/api/mapfiles"
	"outrider/node/api/nodes"
	"outrider/node/api/whip"
	"outrider/node/api/wire"
	"outrider/node/archive"
	"outrider/node/border"
	"outrider/node/calls"
	"outrider/node/cameras"
	"outrider/node/internal/admin/status"
	"outrider/node/linkpreview"
	"outrider/node/mail"
	"outrider/node/maps"
	"outrider/node/nets"
	"outrider/node/page"
	"outrider/node/rules"
	"outrider/node/stick"
	"outrider/node/tak"
	"outrider/node/typing"
	"outrider/node/uplink"
)

// The released way to add each feature. Newer features use [Mount].

// ServeATAK adds the routes for TAK clients.
func ServeATAK(a ATAK) Feature { return Mount(tak.Routes(a)) }

// ServeAccounts adds the routes for setup codes, passwords and recovery.
func ServeAccounts(a Accounts) Feature { return Mount(admin.AccountRoutes(a)) }

// ServeAdmins adds the routes for managing admins.
func ServeAdmins(a Admins) Feature { return Mount(admin.AdminRoutes(a)) }

// ServeArchive adds the routes for writing the archive.
func ServeArchive(records RecordsFunc, sign SignFunc) Feature {
	return Mount(archive.QueueRoutes(records, sign))
}

// ServeBundles adds the routes for programs that send their own payloads.
func ServeBundles(b Bundles) Feature {
	return func(m *router) { m.Include(mail.Routes(b, m.log)) }
}

// ServeCalls adds the routes for calls between two users.
func ServeCalls(c Calls) Feature { return Mount(calls.Routes(c)) }

// ServeCameras adds the routes for managing and watching cameras.
func ServeCameras(c *cameras.Cameras) Feature {
	return Mount(slices.Concat(whip.Routes(c), whip.CameraRoutes(c)).MapErrors(calls.HTTPError))
}

// ServeCarrier adds the routes for syncing with a USB drive.
func ServeCarrier(c Carrier) Feature {
	return func(m *router) {
		m.Include(stick.Routes(c, func(ctx context.Context) identity.NodeID { return m.node.Status(ctx).Node }, m.log))
	}
}

// ServeConfigs adds the routes for policies.
func ServeConfigs(c Configs) Feature { return Mount(rules.Routes(c)) }

// ServeCore adds the routes for syncing with the core.
func ServeCore(c Core) Feature { return Mount(uplink.Routes(c)) }

// ServeFederation adds the routes for agreements with other networks.
func ServeFederation(f Federation) Feature { return Mount(border.Routes(f)) }

// ServeHealth adds the routes for the node's health data.
func ServeHealth(health func(context.Context) wire.Health) Feature {
	return Mount(status.HealthRoutes(health))
}

// ServeLinkPreviews adds the routes for link previews. hosts returns a user's value of the
// policy option link-previews, which is empty where they are off.
func ServeLinkPreviews(hosts func(identity.UserID) string) Feature {
	return Mount(linkpreview.Routes(hosts))
}

// ServeLogbook adds the routes for writing the archive's audit log.
func ServeLogbook(l Logbook) Feature { return Mount(archive.LogbookRoutes(l)) }

// ServeNets adds the routes for push-to-talk.
func ServeNets(n *nets.Nets) Feature { return Mount(nets.Routes(n)) }

// ServePage adds the routes for the web app's addresses and certificates.
func ServePage(d Door) Feature { return Mount(page.Routes(d)) }

// ServePetitions adds the routes for requests to name a room's owner.
func ServePetitions(p Petitions) Feature { return Mount(rules.PetitionRoutes(p)) }

// ServeProvision adds the routes for the network and its users.
func ServeProvision(p Provision) Feature { return Mount(admin.NetworkRoutes(p)) }

// ServeTyping adds the routes for typing indicators.
func ServeTyping(types func(user identity.UserID, in identity.Conversation) error) Feature {
	return Mount(typing.Routes(types))
}

// ServeConferences adds the routes of package conferences.
func ServeConferences(d conferences.Service) Feature {
	return func(m *router) { m.Include(conferences.Routes(d).MapErrors(calls.HTTPError)) }
}

// ServeMaps adds the routes of package mapfiles.
func ServeMaps(folder *maps.Folder) Feature {
	return func(m *router) { m.Include(mapfiles.Routes(folder)) }
}

// ServeNodes adds the routes of package nodes.
func ServeNodes(f nodes.Fleet) Feature {
	return func(m *router) { m.Include(nodes.Routes(f)) }
}

// ConfigsHandler serves only the routes for policies, to whoever has the
// node's folder while no node runs on it.
func ConfigsHandler(c Configs) http.Handler {
	cfg := Config{Log: slog.New(slog.DiscardHandler), Now: time.Now, Hub: NewHub(), Timeouts: listen.Timeouts{}.WithDefaults()}
	m := newRouter(newLogins(cfg), cfg)
	ServeConfigs(c)(m)
	mux := m.build()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mux.ServeHTTP(w, r.WithContext(listen.Visitor{Operator: true}.With(r.Context())))
	})
}
