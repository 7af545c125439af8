package mapfiles

import (
	"net/http"
	"time"

	"outrider/node/internal/httpapi/httpd"
	"outrider/node/maps"
)

// Names of release 2: see node/COMPATIBILITY.md.

// A Request is one call of the operator or of a user who is logged in.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
type Request struct {
	*http.Request
	Maps  *maps.Folder
	By    string        // the user's id; "" is the operator
	Mail  Mail          // nil without a session
	Pause time.Duration // the longest between two pieces of a map
}

// A Call answers by itself, or returns a status with what is to be sent as JSON.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
type Call func(http.ResponseWriter, Request) (status int, answer any, err error)

// Calls returns the handlers by pattern.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func Calls() map[string]Call {
	adapt := func(op operation) Call {
		return func(w http.ResponseWriter, r Request) (int, any, error) {
			return op(library{r.Maps, r.By, r.Mail}, w, &httpd.Request{Request: r.Request, Pause: r.Pause})
		}
	}
	return map[string]Call{
		"GET /v1/maps": adapt(library.list), "GET /v1/maps/{name}": adapt(library.get),
		"POST /v1/maps/{name}": adapt(library.add), "DELETE /v1/maps/{name}": adapt(library.remove),
	}
}
