package picture

import (
	"context"
	"net/http"

	"outrider/atak/cot"
	"outrider/mesh/identity"
	"outrider/node/api/internal/release2"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// Names of release 2: see node/COMPATIBILITY.md.

// A Request is one call of a user who is logged in.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
type Request struct {
	*http.Request
	Tracker chat.Tracker
	Objects func(context.Context) ([]cot.Event, error)
	Places  func(context.Context) ([]chat.Message, error)
	Hidden  func(identity.Conversation) bool // from the lists of this request
}

// Tracks answers GET /v1/tracks.
func (r Request) Tracks() (Tracks, error) {
	return layers{r.Tracker, r.Objects, r.Places}.trackList(r.adapt())
}

// Export answers GET /v1/picture.
func (r Request) Export(w http.ResponseWriter) error {
	return layers{r.Tracker, r.Objects, r.Places}.export(w, r.adapt())
}

func (r Request) adapt() *httpd.Request {
	return release2.Fields{Request: r.Request, Hidden: r.Hidden}.Adapt()
}
