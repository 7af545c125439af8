package api

import (
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"outrider/node/api/console"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/internal/httpapi/httpd"
)

// A Feature adds the routes of one optional capability of a node. See Config.Features.
type Feature func(*router)

// Mount returns a Feature that adds the given route tables.
func Mount(tables ...httpd.Table) Feature {
	return func(m *router) { m.Include(slices.Concat(tables...)) }
}

// router collects the route table while a Server is built, and holds the state that several
// features share.
type router struct {
	httpd.Table
	timeouts listen.Timeouts
	log      *slog.Logger
	date     func() time.Time

	node     Node
	logins   *logins
	sessions *sessions
	callers  callers
	streams  *streams
	files    *fileRoutes

	console *console.Console       // nil without ServeConsole
	observe func(wire.LoggedEvent) // nil without Observe
}

func newRouter(in *logins, cfg Config) *router {
	return &router{
		timeouts: cfg.Timeouts, log: cfg.Log, date: cfg.Date, node: cfg.Node, logins: in, sessions: in.sessions, callers: in.callers,
		streams: newStreams(cfg.Hub, in.callers, cfg.Timeouts),
	}
}

// build returns the handler for the routes that have been added.
func (m *router) build() *httpd.Router {
	table := observed(recordingServed(m.Table, m.log), m.observe)
	return httpd.NewRouter(table, httpd.Config{Identify: m.identify, Fail: m.fail, Timeouts: m.timeouts, Logins: m.logins, Streams: m.streams, Date: m.date})
}

// fail writes the error response for a request, and logs internal errors.
func (m *router) fail(w http.ResponseWriter, r *httpd.Request, err error) {
	if ses := sessionOf(r); ses != nil && errors.Is(err, chat.ErrLocked) {
		m.sessions.interrupt(ses) // chat may stop before the API does
	}
	if apierr.Classify(err).Status == http.StatusInternalServerError && r.Context().Err() == nil {
		m.log.Error("api: a request failed", "call", r.Pattern, "err", err)
	}
	apierr.Write(w, err)
}
