package devices

import (
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/internal/release2"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// Names of release 2: see node/COMPATIBILITY.md.

// A Request is one call.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
type Request struct {
	*http.Request
	User identity.UserID // zero: the operator
	// Guess reads a body with a password, and counts try as one guess at it.
	Guess func(try func(wire.NewTAKClient) (any, error)) (any, error)
}

// A Call returns what is written as JSON, the bytes of a zip file, or nil.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
type Call func(Request) (any, error)

// Calls returns the handlers by pattern.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func Calls(b Bridge) (user, operator map[string]Call) {
	user, operator = map[string]Call{}, map[string]Call{}
	for i, route := range Routes(b, nil) {
		calls := user
		if route.Audience == httpd.Operator {
			calls = operator
		}
		calls[route.Pattern] = func(r Request) (any, error) {
			attempt := func(_ *httpd.Request, try func(wire.NewTAKClient) (any, error)) (any, error) { return r.Guess(try) }
			return release2.Result(Routes(b, attempt)[i].Handler, nil, &httpd.Request{Request: r.Request, Caller: httpd.Caller{User: r.User}})
		}
	}
	user["GET /v1/atak/devices/trust"] = func(r Request) (any, error) { return trustPackage(b, r.Request) }
	return user, operator
}
