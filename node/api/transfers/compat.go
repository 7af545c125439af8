package transfers

import (
	"outrider/node/api/internal/release2"
	"outrider/node/api/talk"
	"outrider/node/internal/httpapi/httpd"
)

// Names of release 2: see node/COMPATIBILITY.md.

// Calls returns the handlers by pattern.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func Calls() map[string]talk.Call {
	return release2.Calls(Routes(), func(h httpd.Handler) talk.Call {
		return func(r talk.Request) (any, error) { return release2.Result(h, nil, release2.Fields(r).Adapt()) }
	})
}
