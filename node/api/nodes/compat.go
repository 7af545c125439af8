package nodes

import (
	"net/http"
	"time"

	"outrider/node/api/internal/release2"
	"outrider/node/internal/httpapi/httpd"
)

// Names of release 2: see node/COMPATIBILITY.md.

// A Call returns its answer.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
type Call func(http.ResponseWriter, *http.Request) (any, error)

// Calls returns the handlers by pattern.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func Calls(f Fleet, decode func(*http.Request, any) error, pause time.Duration) map[string]Call {
	return release2.Calls(Routes(f), func(h httpd.Handler) Call {
		return func(w http.ResponseWriter, r *http.Request) (any, error) {
			req := release2.Fields{Request: r, Body: func(into any) error { return decode(r, into) }}.Adapt()
			req.Pause = pause
			return release2.Result(h, w, req)
		}
	})
}
