// Package httpd is the router of the HTTP API, with its route table and request type.
//
// A service lists its routes in a [Table]. Each route names its [Audience] and the
// policy options ([Switch]) that it needs. The [Router] checks both before the handler
// runs, and refuses every kind of caller that the route does not name. The table is
// plain data, from which node/api/ROUTES.md is generated, and with each route's [Doc]
// the OpenAPI description and the endpoints of API.md.
//
// The package holds no sessions and knows no service, so any service can import it.
package httpd

import (
	"net/http"
	"strings"
	"time"

	"outrider/node/api/listen"
)

// Config connects a Router to its server.
type Config struct {
	// Identify authenticates a request. The router then decides whether to serve it.
	Identify func(*http.Request, Route) (Caller, error)
	// Fail writes the response for an error of Identify, the access check or a handler.
	Fail     func(http.ResponseWriter, *Request, error)
	Timeouts listen.Timeouts
	// Handlers find these in their Request.
	Logins  Logins
	Streams Streams
	Date    func() time.Time // the node's clock; nil means the system's
}

// A Router serves the routes of a table.
type Router struct {
	cfg Config
	mux http.ServeMux
}

// NewRouter panics if two patterns conflict, as http.ServeMux does.
func NewRouter(table Table, cfg Config) *Router {
	router := &Router{cfg: cfg}
	for _, route := range table {
		router.mux.HandleFunc(route.Pattern, func(w http.ResponseWriter, r *http.Request) { router.serve(w, r, route) })
	}
	return router
}

func (rt *Router) ServeHTTP(w http.ResponseWriter, r *http.Request) { rt.mux.ServeHTTP(w, r) }

func (rt *Router) serve(w http.ResponseWriter, raw *http.Request, route Route) {
	rt.cfg.Timeouts.Bound(w, raw) // handlers that stream extend these deadlines
	pause := rt.cfg.Timeouts.Progress
	caller, err := rt.cfg.Identify(raw, route)
	raw = withClient(raw, caller)
	r := &Request{Request: raw, Input: input{w, raw, pause}, Caller: caller, Logins: rt.cfg.Logins, Streams: rt.cfg.Streams, Received: time.Now(), Pause: pause, timeouts: rt.cfg.Timeouts}
	r.date = rt.cfg.Date
	r.Local = listen.From(raw).Operator || listen.Loopback(raw)
	if err == nil {
		err = caller.Require(route.Audience, route.Switches...)
	}
	if err == nil {
		err = route.Handler(w, r)
	}
	if err != nil {
		rt.cfg.Fail(w, r, err)
	}
}

// Match returns the pattern of the route for a request, or "".
func (rt *Router) Match(r *http.Request) string {
	_, pattern := rt.mux.Handler(r)
	return pattern
}

// NoRoute returns the error for a request without a match: a wrong path, or a wrong method.
func (rt *Router) NoRoute(w http.ResponseWriter, r *http.Request) error {
	var allow []string
	for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete} {
		probe := r.Clone(r.Context())
		probe.Method = method
		if rt.Match(probe) != "" {
			allow = append(allow, method)
		}
	}
	if len(allow) == 0 {
		return Fail(http.StatusNotFound, "not_found", "there is no such endpoint", "see API.md for the list")
	}
	w.Header().Set("Allow", strings.Join(allow, ", "))
	return Fail(http.StatusMethodNotAllowed, "method_not_allowed", "this path takes "+strings.Join(allow, ", "), "")
}

// Version is the version of the API; see API.md, Versions.
const Version = "1"
