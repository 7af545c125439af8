package console

import (
	"net/http"
	"slices"
	"strings"

	"outrider/node/api/internal/release2"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/warden"
)

// Names of release 2: see node/COMPATIBILITY.md.

// A Call returns its answer; nil is none.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
type Call func(w http.ResponseWriter, r *http.Request) (any, error)

// Entrance returns the handlers that authenticate their callers themselves.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func (c *Console) Entrance() map[string]Call { return release2.Calls(c.sessionRoutes(), adapt) }

// Calls returns the handlers for the operator and the admin page.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func (c *Console) Calls() map[string]Call { return release2.Calls(c.adminRoutes(), adapt) }

func adapt(h httpd.Handler) Call {
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		return release2.Result(h, w, &httpd.Request{Request: r})
	}
}

// Serve is Authenticate for a next that has no route table. It confines an admin's session or
// token to the paths of release 2.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func (c *Console) Serve(w http.ResponseWriter, r *http.Request, next http.Handler) error {
	path := r.URL.Path
	switch {
	case path == sessionPath, listen.From(r).Operator, isReadOnly(r) && slices.Contains(readings, path):
	case r.Header.Get(wire.AdminHeader) != "":
		if isUnder(path, socketOnly) || !isAdminPath(path) {
			return errNotHere
		}
	case strings.HasPrefix(r.Header.Get("Authorization"), "Bearer "+warden.TokenPrefix):
		return errNotHere
	}
	return c.Authenticate(w, r, next)
}

var (
	// socketOnly are not for the page: they are the node's affair, or would
	// leave the key open beyond the session.
	socketOnly = []string{"/v1/network/join", "/v1/network/admin", "/v1/configs/apply"}
	// readings are for a token too. None of them holds a link or another secret.
	readings = []string{
		"/v1/network", "/v1/network/people", "/v1/network/enrolments", "/v1/network/admins", "/v1/nodes",
		"/v1/policy", "/v1/status", "/v1/peers", "/v1/health", "/v1/admin/record",
	}

	errNotHere = apiError(http.StatusForbidden, "operator_only", "an admin's session or token is not valid for this endpoint", "use the outrider command on the node itself")
)
