package node

import (
	"context"
	"net/http"
	"slices"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/api"
	"outrider/node/api/console"
	"outrider/node/api/mapfiles"
	"outrider/node/api/nodes"
	"outrider/node/archive"
	"outrider/node/border"
	"outrider/node/calls"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/admin/activity"
	"outrider/node/internal/admin/capture"
	"outrider/node/internal/admin/configlink"
	"outrider/node/internal/admin/status"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/identity/access"
	"outrider/node/internal/identity/invitation"
	"outrider/node/internal/identity/linking"
	"outrider/node/internal/identity/sso"
	"outrider/node/internal/joining"
	"outrider/node/internal/messaging/fetched"
	"outrider/node/internal/messaging/fieldreport"
	"outrider/node/internal/messaging/presence"
	"outrider/node/internal/messaging/textbridge"
	"outrider/node/internal/timekeeper"
	"outrider/node/internal/transport/packetradio"
	"outrider/node/internal/transport/silence"
	"outrider/node/linkpreview"
	"outrider/node/mail"
	"outrider/node/maps"
	"outrider/node/nets"
	"outrider/node/page"
	"outrider/node/reach"
	"outrider/node/rules"
	"outrider/node/stick"
	"outrider/node/tak"
	"outrider/node/typing"
	"outrider/node/uplink"
	"outrider/offline/policy"
)

// apiConfig is what the API needs both while the node enrols and afterwards.
func (n *Node) apiConfig() api.Config {
	site := n.listeners.Page
	return api.Config{
		Hosts: n.listeners.Hosts, HostAllowed: site.HostAllowed, OldDevice: site.OldDevice, Hub: n.hub, Web: site.WithInstall(n.page()), Log: n.log, Date: n.clock.Shown,
		Features: []api.Feature{api.Mount(status.HealthRoutes(n.figures.Health), page.Routes(site), silence.Routes(n.silence))},
	}
}

// server returns the API of a member.
func (n *member) server() *api.Server {
	c := n.apiConfig()
	c.Chat = n.calls.Chat(n.unlocks.Chat(api.ChatService(n.chat)))
	c.Node = n.monitor
	c.Position = n.where
	c.PageLock = n.cfg.Page.Lock()
	c.Shut = n.unlocks.Shut
	c.CatchUp = n.control.Await
	c.Standing = n.hosted.Standing
	c.Announcements = n.announcements
	c.Guard, c.Tokens = n.guard, &api.Tokens{Store: n.tokens, Unlock: n.unlockByToken}
	browsers := new(presence.Browsers)
	c.BrowserAsked = browsers.Note
	c.Features = append(c.Features,
		api.Mount(n.routes(), n.presence(browsers).Routes()),
		api.Observe(n.activity.Request),
		api.ServeArrivals(n.chat.Session),
		api.ServeCameras(n.cameras),
		api.ServeCarrier(n.drives),
		api.ServeConferences(n.calls.Conferences()),
		api.ServeConsole(console.Deps{
			Home: n.home, Office: n.admin, Roster: n.roster, People: n.policies().People, Audit: n.audit.Page, Log: n.log,
			ChangePassword: n.admin.ChangeAdminPassword, Guard: n.guard, Expiry: n.expiry,
		}),
		api.ServeCredentials(n.expiry.Dated(n.credentialSources()), n.accounts.FindUser),
		api.ServeKeep(n.chat.KeepKey, n.home.Place("uploads"), int64(n.cfg.FreeFloor())),
		api.ServeOpenAPI(),
		serveVerification(n.chat),
	)
	return api.New(c)
}

// routes collects the tables of the features. A new feature adds its line here.
func (n *member) routes() httpd.Table {
	provider := func() string { return n.guard.Network().SSOProvider }
	options := func(user identity.UserID) policy.Switches { return n.rules.State().Policy(user).Switches }
	return slices.Concat(
		access.Routes(n.guard, n.admin.Suspend),
		activity.Routes(n.activity.Events, n.usage),
		admin.AccountRoutes(n.accounts),
		admin.AdminRoutes(admin.Council{Office: n.admin}),
		admin.BatchRoutes(n.admin.InviteMany),
		admin.LossRoutes(n.losses().Revoke),
		admin.NetworkRoutes(joining.Provision{Office: n.admin, Home: n.home, Secrets: n.secrets, Reach: n.reach, Published: n.control.PublishSoon, Linked: n.linked}),
		archive.LogbookRoutes(n.logbook()),
		archive.QueueRoutes(n.recorder().Records, n.seals.Sign),
		border.Routes(n.border),
		calls.Routes(n.calls),
		capture.Routes(n.eraser, capture.Admin{Office: n.admin, NameOf: n.peerName}),
		capture.BackupRoutes(capture.Admin{Office: n.admin, NameOf: n.peerName}),
		configlink.CardRoutes(n.home.ID(), n.fleet.Card),
		configlink.Routes(n.configLinks()),
		fetched.Routes(n.chat.Session),
		fieldreport.Routes(options, n.where.Here),
		invitation.Routes(n.accounts.AcceptInvitation),
		linking.Routes(n.linking), n.pocket.Routes(),
		linkpreview.Routes(n.rules.PreviewHosts),
		mail.Routes(n.post, n.log),
		mapfiles.Routes(maps.Within(n.home.Path("maps"), n.cfg.FreeFloor())),
		nets.Routes(n.nets),
		nodes.Routes(n.fleet),
		n.obligations().Routes(),
		packetradio.Routes(n.radios),
		n.newPanel().Routes(),
		reach.RoutesWithUsers(n.reach.Ping, n.peerOfUser),
		n.reportStates().Routes(),
		rules.PetitionRoutes(n.policies()),
		rules.Routes(n.policies()),
		sso.Routes(sso.New(n.root.ID(), provider, n.clock.Now, n.log), n.admin, n.guard.Confirm),
		stick.HandOverRoutes(n.unit.Drives(n.home.Place("drive-keys")).Exchange),
		tak.Routes(n.bridge),
		textbridge.Routes(n.texts),
		timekeeper.Routes(n.time.Confirm, n.netTime.Phone),
		typing.Routes(n.typing.Type),
		uplink.Routes(n.coreAccess()),
	)
}

func (n *Node) page() http.Handler {
	if n.web == nil {
		return http.NotFoundHandler()
	}
	return n.web
}

func serveVerification(service *users.Service) api.Feature {
	return api.ServeVerification(func(ctx context.Context, from, to identity.UserID, step content.VerifyStep, fingerprint, once string) (chat.Message, error) {
		s, ok := service.Session(from)
		if !ok {
			return chat.Message{}, chat.ErrLocked
		}
		return users.Verify(ctx, s, to, step, fingerprint, once)
	})
}
