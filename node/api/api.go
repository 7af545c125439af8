// Package api serves a node's HTTP interface: the same endpoints over a unix
// socket for the operator's programs and over page listeners for browsers.
// API.md is its reference and is kept equal to the code.
//
// It has the sessions, the event streams and the routes of chat. Every other feature
// lists its routes beside its service, and [Mount] adds them.
//
// Guarantees:
//
//   - Nothing a browser on another site, a rebound DNS name, or a machine
//     nearby can send changes anything or reads anything: page requests are
//     checked for Host, Origin and a header that no foreign page can set, and
//     everything of a user needs that user's session.
//   - Every route names its audience and policy options (ROUTES.md). Other
//     callers are refused before its handler runs.
//   - Every request is bounded in size, time and memory, also those of slow
//     and hostile clients.
//   - An answer that says "created" comes after the message is durable.
//   - Errors have a stable code, a sentence, and where possible a hint.
//
// The package keeps no state but sessions and the newest events, both in
// memory.
package api

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/archive"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/admin/status"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/identity/access"
	"outrider/node/live"
)

// Limits of the interface. API.md lists them.
const (
	MaxJSON        = httpd.MaxJSON // bytes of a JSON body
	MaxSessions    = 256           // sessions in all
	MaxUserSession = 16            // sessions of one user; the oldest idle one goes first
	MaxStreams     = 64            // event streams in all
	MaxUserStreams = 16            // event streams of one user
	ringEvents     = 512           // events kept for resuming, per user
	ringBytes      = 1 << 20       // bytes of events kept, per user
)

// Config is what a Server is made of.
type Config struct {
	// Socket and Pages are what Run listens on. Whoever listens elsewhere
	// leaves them out and hands requests to Handler.
	Socket net.Listener
	Pages  []listen.Page
	// Hosts are the names and addresses, without port, under which browsers
	// may ask for the page. localhost, 127.0.0.1 and ::1 are always allowed.
	Hosts []string
	// HostAllowed is asked for names that Hosts does not have; nil means no.
	HostAllowed func(host string) bool

	Chat Chat
	Node Node
	// Standing is asked for each request of a user. If nil, the router takes every user
	// for a member without a policy.
	Standing func(identity.UserID) Standing
	// Guard is applied to every user's request, and lets a page lock itself. It may be nil.
	Guard *access.Guard
	// Tokens adds users' API tokens and remembered browsers. It may be nil.
	Tokens *Tokens
	// Announcements lists the credentials that a logged-in user is told of. It may be nil.
	Announcements func(context.Context, identity.UserID) []wire.Announcement
	// BrowserAsked is called for each request of a user's browser, even a locked one. It may be nil.
	BrowserAsked func(identity.UserID)
	// Position is where the node is; nil while it is enrolling.
	Position Position
	// Features add the routes that not every node has: see [Mount] and the Serve functions.
	Features []Feature
	// OldDevice notes a request of somebody who is logged in, and reports whether
	// their device should get this node's own certificate; nil: none should.
	OldDevice func(r *http.Request) bool
	// CatchUp returns when the node goes by all that earlier calls have decided. Each
	// call waits for it; nil: none waits.
	CatchUp func(context.Context)

	Hub *Hub
	Web http.Handler // the embedded page
	Log *slog.Logger

	MaxFile      int64         // bytes of an uploaded file; default chat.MaxFileDefault
	SessionIdle  time.Duration // default 12 h
	SessionLimit time.Duration // absolute, default 7 days
	PageLock     time.Duration // a page without input ends its session; 0: never
	// Shut drops a user's keys, whoever else has them open, until the next
	// login; nil: nobody else has.
	Shut     func(identity.UserID)
	Timeouts listen.Timeouts
	Now      func() time.Time // monotonic; default time.Now
	// Date is the node's clock, by which all times in requests and responses are meant; default time.Now.
	Date func() time.Time

	// Each of these that is not nil adds a feature.

	ATAK      ATAK                         // Deprecated: use [ServeATAK].
	Accounts  Accounts                     // Deprecated: use [ServeAccounts].
	Bundles   Bundles                      // Deprecated: use [ServeBundles].
	Calls     Calls                        // Deprecated: use [ServeCalls].
	Carrier   Carrier                      // Deprecated: use [ServeCarrier].
	Configs   Configs                      // Deprecated: use [ServeConfigs].
	Core      Core                         // Deprecated: use [ServeCore].
	Door      Door                         // Deprecated: use [ServePage].
	Health    func(context.Context) Health // Deprecated: use [ServeHealth].
	Provision Provision                    // Deprecated: use [ServeProvision].
	Records   RecordsFunc                  // Deprecated: use [ServeArchive].
}

// ChatService adapts a *users.Service.
func ChatService(s *users.Service) Chat { return chatService{s} }

type chatService struct{ *users.Service }

func (c chatService) Login(ctx context.Context, name string, password []byte) (User, error) {
	s, err := c.Service.Login(ctx, name, password)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// A Server serves the interface.
type Server struct {
	cfg    Config
	gate   listen.Gate
	logins *logins
	router *router
	mux    *httpd.Router
}

// New returns a server. It listens on what cfg names once Run is called.
func New(cfg Config) *Server {
	if cfg.Hub != nil && cfg.Date != nil {
		cfg.Hub.date.Store(new(cfg.Date))
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Hub == nil {
		cfg.Hub = NewHub()
	}
	if cfg.MaxFile <= 0 {
		cfg.MaxFile = chat.MaxFileDefault
	}
	cfg.Timeouts = cfg.Timeouts.WithDefaults()
	in := newLogins(cfg)
	s := &Server{cfg: cfg, gate: listen.NewGate(cfg.Hosts, cfg.HostAllowed), logins: in, router: newRouter(in, cfg)}
	always := []Feature{
		in.add, peopleRoutes{cfg.Announcements}.add, messageRoutes{}.add, roomRoutes{}.add,
		fileRoutes{most: cfg.MaxFile, progress: cfg.Timeouts.Progress, log: cfg.Log}.add, s.router.streams.add,
		Mount(status.Routes(cfg.Node, cfg.Chat, cfg.OldDevice), live.Routes(cfg.Position), archive.NoticeRoutes()),
	}
	always = append(always, cfg.deprecatedFeatures()...)
	for _, f := range append(always, cfg.Features...) {
		f(s.router)
	}
	s.mux = s.router.build()
	return s
}

// Routes returns the route table.
func (s *Server) Routes() httpd.Table { return slices.Clone(s.router.Table) }

// Run keeps the sessions, and serves the listeners of the configuration, until
// ctx ends or a listener fails. Then every user is locked.
func (s *Server) Run(ctx context.Context) error {
	defer s.logins.sessions.endAll()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		return listen.Listeners{Socket: s.cfg.Socket, Pages: s.cfg.Pages, Timeouts: s.cfg.Timeouts, Log: s.cfg.Log}.Serve(ctx, s.Handler())
	})
	g.Go(func() error { return s.logins.sessions.keep(ctx) })
	if c := s.router.console; c != nil {
		g.Go(func() error { return c.Run(ctx) })
	}
	return g.Wait()
}
