package api

import (
	"context"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/api/whip"
	"outrider/node/api/wire"
	"outrider/node/cameras"
	"outrider/node/nets"
)

// The released way to add each feature. Newer features use [Mount].

// ServeATAK adds the routes for TAK clients.
func ServeATAK(a ATAK) Feature { return Mount(ATAKTable(a)) }

// ServeAccounts adds the routes for setup codes, passwords and recovery.
func ServeAccounts(a Accounts) Feature { return Mount(AccountsTable(a)) }

// ServeAdmins adds the routes for managing admins.
func ServeAdmins(a Admins) Feature { return Mount(AdminsTable(a)) }

// ServeArchive adds the routes for writing the archive.
func ServeArchive(records RecordsFunc, sign SignFunc) Feature {
	return Mount(ArchiveTable(records, sign))
}

// ServeBundles adds the routes for programs that send their own payloads.
func ServeBundles(b Bundles) Feature {
	return func(m *router) { m.Include(BundlesTable(b, m.log)) }
}

// ServeCalls adds the routes for calls between two users.
func ServeCalls(c Calls) Feature { return Mount(CallsTable(c)) }

// ServeCameras adds the routes for managing and watching cameras.
func ServeCameras(c *cameras.Cameras) Feature {
	return Mount(slices.Concat(whip.Routes(c), CamerasTable(c)).MapErrors(callError))
}

// ServeCarrier adds the routes for syncing with a USB drive.
func ServeCarrier(c Carrier) Feature {
	return func(m *router) {
		m.Include(CarrierTable(c, func(ctx context.Context) identity.NodeID { return m.node.Status(ctx).Node }, m.log))
	}
}

// ServeConfigs adds the routes for policies.
func ServeConfigs(c Configs) Feature { return Mount(ConfigsTable(c)) }

// ServeCore adds the routes for syncing with the core.
func ServeCore(c Core) Feature { return Mount(CoreTable(c)) }

// ServeFederation adds the routes for agreements with other networks.
func ServeFederation(f Federation) Feature { return Mount(FederationTable(f)) }

// ServeHealth adds the routes for the node's health data.
func ServeHealth(health func(context.Context) wire.Health) Feature { return Mount(HealthTable(health)) }

// ServeLinkPreviews adds the routes for link previews. hosts returns a user's value of the
// policy option link-previews, which is empty where they are off.
func ServeLinkPreviews(hosts func(identity.UserID) string) Feature {
	return Mount(LinkPreviewsTable(hosts))
}

// ServeLogbook adds the routes for writing the archive's audit log.
func ServeLogbook(l Logbook) Feature { return Mount(LogbookTable(l)) }

// ServeNets adds the routes for push-to-talk.
func ServeNets(n *nets.Nets) Feature { return Mount(NetsTable(n)) }

// ServePage adds the routes for the web app's addresses and certificates.
func ServePage(d Door) Feature { return Mount(PageTable(d)) }

// ServePetitions adds the routes for requests to name a room's owner.
func ServePetitions(p Petitions) Feature { return Mount(PetitionsTable(p)) }

// ServeProvision adds the routes for the network and its users.
func ServeProvision(p Provision) Feature { return Mount(ProvisionTable(p)) }

// ServeTyping adds the routes for typing indicators.
func ServeTyping(types func(user identity.UserID, in identity.Conversation) error) Feature {
	return Mount(TypingTable(types))
}
