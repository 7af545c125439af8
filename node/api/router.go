package api

import (
	"errors"
	"log/slog"
	"net/http"

	"outrider/node/api/console"
	"outrider/node/api/listen"
	"outrider/node/chat"
)

// A Feature adds the calls of one thing that a node can do.
type Feature func(*router)

// A handler answers or returns an error to be written.
type handler func(w http.ResponseWriter, r *http.Request) error

// A userHandler answers a logged-in user.
type userHandler func(w http.ResponseWriter, r *http.Request, ses *session) error

// A router binds calls to handlers, with the deadlines that hold for all and with
// who may make them.
type router struct {
	http.ServeMux
	patterns []string // of all calls, for the test that API.md has them
	timeouts listen.Timeouts
	log      *slog.Logger

	// What several features need.
	node     Node
	logins   *logins
	sessions *sessions
	streams  *streams
	files    *fileRoutes
	uploads  *keepRoutes // nil without ServeKeep

	console *console.Console // nil without ServeConsole
}

func newRouter(in *logins, cfg Config) *router {
	return &router{
		timeouts: cfg.Timeouts, log: cfg.Log, node: cfg.Node, logins: in, sessions: in.sessions,
		streams: newStreams(cfg.Hub, in.sessions, cfg.Timeouts),
	}
}

// anybody binds a call that checks itself who may make it. Bodies have a deadline
// as a whole; those who stream set their own as they go.
func (m *router) anybody(pattern string, h handler) {
	m.patterns = append(m.patterns, pattern)
	m.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		m.timeouts.Bound(w, r)
		if err := h(w, r); err != nil {
			if classify(err).Status == http.StatusInternalServerError && r.Context().Err() == nil {
				m.log.Error("api: a request failed", "call", pattern, "err", err)
			}
			writeError(w, err)
		}
	})
}

// operator binds a call for the socket only. To others it is not there.
func (m *router) operator(pattern string, h handler) {
	m.anybody(pattern, func(w http.ResponseWriter, r *http.Request) error {
		if !listen.From(r).Operator {
			return fail(http.StatusForbidden, "operator_only", "this endpoint is for the node's operator", "use the outrider command on the node itself")
		}
		return h(w, r)
	})
}

// operatorOrUser binds a call for the socket and for logged-in users.
func (m *router) operatorOrUser(pattern string, h handler) {
	m.anybody(pattern, func(w http.ResponseWriter, r *http.Request) error {
		if !listen.From(r).Operator && m.sessions.of(r) == nil {
			return m.sessions.missing(r)
		}
		return h(w, r)
	})
}

// user binds a call for logged-in users, who may change something only when it is
// meant.
func (m *router) user(pattern string, h userHandler) {
	m.anybody(pattern, func(w http.ResponseWriter, r *http.Request) error {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			_, byCookie := tokenOf(r)
			if err := requireIntent(r, byCookie); err != nil {
				return err
			}
		}
		ses := m.sessions.of(r)
		if ses == nil {
			return m.sessions.missing(r)
		}
		err := h(w, r, ses)
		if errors.Is(err, chat.ErrLocked) {
			m.sessions.end(ses)
		}
		return err
	})
}
