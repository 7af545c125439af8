package conferences

import (
	"outrider/mesh/identity"
	"outrider/node/api/internal/release2"
	"outrider/node/api/talk"
	"outrider/node/internal/httpapi/httpd"
)

// Names of release 2: see node/COMPATIBILITY.md.

// A Request is one API request of a user who is logged in.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
type Request struct {
	talk.Request
	Me       identity.UserID
	Loopback bool // the request comes from this machine
}

// A Call handles a request, and returns the response body or nil for none.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
type Call func(Request) (any, error)

// Calls returns the handlers by pattern.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func Calls(d Service) map[string]Call {
	return release2.Calls(Routes(d), func(h httpd.Handler) Call {
		return func(r Request) (any, error) {
			req := release2.Fields(r.Request).Adapt()
			req.User, req.Local = r.Me, r.Loopback
			return release2.Result(h, nil, req)
		}
	})
}

// Desk is the former name of Service.
//
// Deprecated: use [Service].
type Desk = Service
