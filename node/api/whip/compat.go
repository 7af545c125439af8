package whip

import (
	"net/http"

	"outrider/node/api/internal/release2"
	"outrider/node/api/listen"
	"outrider/node/cameras"
	"outrider/node/internal/httpapi/httpd"
)

// Names of release 2: see node/COMPATIBILITY.md.

// A Call answers by itself or returns an error to be written.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
type Call func(http.ResponseWriter, *http.Request) error

// Calls returns the handlers by pattern.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func Calls(c *cameras.Cameras) map[string]Call {
	return release2.Calls(Routes(c), func(h httpd.Handler) Call {
		return func(w http.ResponseWriter, r *http.Request) error {
			return h(w, &httpd.Request{Request: r, Local: Local(r)})
		}
	})
}

// Local tells whether a request comes from the node's own machine.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func Local(r *http.Request) bool { return listen.From(r).Operator || listen.Loopback(r) }
