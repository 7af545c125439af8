package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/node/admin"
	"outrider/node/api"
	"outrider/node/api/console"
	"outrider/node/api/listen"
	"outrider/node/border"
	"outrider/node/clocks"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/access"
	"outrider/node/internal/configlink"
	"outrider/node/internal/invitation"
	"outrider/node/internal/linking"
	"outrider/node/maps"
	"outrider/node/page"
	"outrider/node/reach"
	"outrider/node/rules"
)

// doors are the listeners of the API. They are open from the node's first
// moment to its last; the turnstile behind them lets the requests through.
type doors struct {
	listen.Listeners
	*turnstile
	page  *page.Page
	hosts []string
}

// openDoors listens on the socket, and for the page where the settings say.
func openDoors(h *Home, c config.Config, now func() time.Time, listen func(string) (net.Listener, error), log *slog.Logger) (_ *doors, err error) {
	d := &doors{turnstile: newTurnstile(), page: newPage(h, c, now, log)}
	d.Plain = http.HandlerFunc(d.page.ServePlain)
	d.hosts = slices.Clone(c.Page.AllowedHosts)
	defer func() {
		if err != nil {
			err = errors.Join(err, d.close())
		}
	}()
	if d.Socket, err = listen(h.Place(home.Socket)); err != nil {
		return d, fmt.Errorf("node: up: %w", err)
	}
	pages, hosts, err := d.page.Listen()
	d.Pages, d.hosts = pages, append(d.hosts, hosts...)
	return d, err
}

// serve runs server for the requests once everything else listens, so that a
// node that says it is up is.
func (d *doors) serve(ctx context.Context, server *api.Server, ready func(), others ...<-chan struct{}) error {
	for _, listens := range others {
		select {
		case <-listens:
		case <-ctx.Done():
			return nil
		}
	}
	handler := server.Handler() // here: Run makes one as well, and both note the routes
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return server.Run(ctx) })
	g.Go(func() error { d.turnstile.serve(ctx, handler); return nil })
	ready()
	return g.Wait()
}

// close is for doors that were never served.
func (d *doors) close() error {
	var errs []error
	if d.Socket != nil {
		errs = append(errs, d.Socket.Close())
	}
	for _, p := range d.Pages {
		errs = append(errs, p.Listener.Close())
	}
	return errors.Join(errs...)
}

// newPage makes the page of a node that has a network.
func newPage(h *Home, c config.Config, now func() time.Time, log *slog.Logger) *page.Page {
	return page.New(page.Deps{Folder: h.Place(), Shelf: h.Shelf(), Key: h.Key(), Network: h.PageSecret, Settings: c, Now: now, Log: log})
}

// server returns the API over the whole node.
func (n *member) server(d *doors) *api.Server {
	return api.New(api.Config{
		Hosts: d.hosts, HostAllowed: d.page.HostAllowed, OldDevice: d.page.OldDevice, Hub: n.hub, Web: d.page.WithInstall(n.page()), Log: n.log,
		Chat: n.calls.Chat(n.unlocks.Chat(api.ChatService(n.chat))), Node: operator{n.reach, n}, Position: n.where, PageLock: n.cfg.Page.Lock(), Shut: n.unlocks.Shut, CatchUp: n.control.Await,
		Standing: n.standing,
		Features: []api.Feature{
			api.ServeHealth(n.figures.Health), api.ServeBundles(n.post), api.ServeCarrier(carrier{n}), api.ServePage(d.page), api.ServeAccounts(n.accounts),
			api.ServeCalls(n.calls), api.ServeConferences(n.calls.Conferences()), api.ServeArchive(n.recorder().Records, n.seals.Sign), api.ServeLogbook(n.logbook()),
			api.ServeCore(n.coreAccess()), api.ServeATAK(n.bridge), api.ServeConfigs(rules.Service{Deps: n.rulesDeps()}), api.ServeProvision(provision{n.admin, n}),
			api.Mount(admin.BatchRoutes(n.admin.InviteMany)),
			api.ServePetitions(rules.Service{Deps: n.rulesDeps()}),
			api.ServeConsole(console.Deps{Home: n.home, Office: n.admin, Roster: n.roster, People: rules.Service{Deps: n.rulesDeps()}.People, Audit: n.audit.Page, Log: n.log}),
			api.ServeAdmins(admin.Council{Office: n.admin}),
			api.ServeFederation(border.Office{Border: n.border}),
			api.ServeCredentials(credentialSources(n), n.accounts.FindUser), api.Mount(admin.LossRoutes(losses(n).Revoke)),
			api.Mount(linking.Routes(n.linking)),
			api.ServeTyping(n.typing.Type),
			api.ServeTokens(n.tokens, unlockByToken(n)), api.ServeArrivals(n.chat.Session), api.ServeOpenAPI(),
			api.ServeLinkPreviews(n.previewHosts),
			api.ServeNodes(n.fleet), api.Mount(configlink.CardRoutes(n.home.ID(), n.fleet.Card)), api.Mount(configlink.Routes(configLinks(n))),
			api.Mount(invitation.Routes(n.accounts.AcceptInvitation)),
			api.ServeGuard(n.guard), api.Mount(access.Routes(n.guard, n.admin.Suspend)), serveSSO(n),
			api.Mount(reach.Routes(n.reach.Ping)),
			api.Observe(n.activity.request), serveActivity(n), serveVerification(n.chat),
			api.Mount(clocks.Routes(n.confirmClock)),
			api.ServeNets(n.nets),
			api.ServeMaps(maps.Within(n.home.Path("maps"), n.cfg.FreeFloor())),
			api.ServeCameras(n.cameras),
			api.ServeKeep(n.chat.KeepKey, n.home.Place("uploads"), int64(n.cfg.FreeFloor())),
		},
	})
}

func (n *Node) page() http.Handler {
	if n.web == nil {
		return http.NotFoundHandler()
	}
	return n.web
}
