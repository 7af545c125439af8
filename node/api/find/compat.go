package find

import (
	"net/http"
	"time"

	"outrider/node/api/internal/release2"
	"outrider/node/api/talk"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// Names of release 2: see node/COMPATIBILITY.md.

// Calls returns the handlers by pattern.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func Calls() map[string]talk.Call {
	calls := release2.Calls(Routes(), func(h httpd.Handler) talk.Call {
		return func(r talk.Request) (any, error) { return release2.Result(h, nil, release2.Fields(r).Adapt()) }
	})
	delete(calls, "POST /v1/messages/{id}/forward")
	delete(calls, "GET /v1/export")
	return calls
}

// Forward is POST /v1/messages/{id}/forward.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func Forward(r talk.Request) (chat.Message, error) { return sendCopy(release2.Fields(r).Adapt()) }

// Export is GET /v1/export.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func Export(w http.ResponseWriter, r talk.Request, progress time.Duration) error {
	req := release2.Fields(r).Adapt()
	req.Pause = progress
	return export(w, req)
}
