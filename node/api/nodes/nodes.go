// Package nodes implements the HTTP endpoints for the node list, remote settings and
// updates. Package api routes them, and API.md describes them.
package nodes

import (
	"context"
	"io"
	"net/http"
	"time"

	"outrider/node/api/wire"
)

// Fleet is what the calls ask. Its orders take the admin key.
type Fleet interface {
	List(context.Context) wire.Nodes
	Pulse() wire.Pulse
	HandIn(context.Context, io.Reader) (wire.Program, error)

	Ask(context.Context, wire.NodesCall) error
	Name(context.Context, wire.NodesCall) error
	Push(context.Context, wire.NodesCall) error
	Offer(context.Context, wire.NodesCall) error
	Start(context.Context, wire.NodesCall) error
	Stop(context.Context, wire.NodesCall) error
}

// A Call returns its answer.
type Call func(http.ResponseWriter, *http.Request) (any, error)

// Calls are the calls by their patterns. decode reads a JSON body; pause is how long an
// upload may stand still.
func Calls(f Fleet, decode func(*http.Request, any) error, pause time.Duration) map[string]Call {
	order := func(give func(context.Context, wire.NodesCall) error) Call {
		return func(_ http.ResponseWriter, r *http.Request) (any, error) {
			var in wire.NodesCall
			if err := decode(r, &in); err != nil {
				return nil, err
			}
			if err := give(r.Context(), in); err != nil {
				return nil, err
			}
			return f.List(r.Context()), nil
		}
	}
	return map[string]Call{
		"GET /v1/nodes":           func(_ http.ResponseWriter, r *http.Request) (any, error) { return f.List(r.Context()), nil },
		"GET /v1/nodes/pulse":     func(http.ResponseWriter, *http.Request) (any, error) { return f.Pulse(), nil },
		"POST /v1/nodes/ask":      order(f.Ask),
		"POST /v1/nodes/name":     order(f.Name),
		"POST /v1/nodes/settings": order(f.Push),
		"POST /v1/updates":        order(f.Offer),
		"POST /v1/updates/start":  order(f.Start),
		"POST /v1/updates/stop":   order(f.Stop),
		"POST /v1/updates/programs": func(w http.ResponseWriter, r *http.Request) (any, error) {
			return f.HandIn(r.Context(), paced{r.Body, http.NewResponseController(w), pause})
		},
	}
}

// paced gives a body time as long as it moves.
type paced struct {
	from  io.Reader
	rc    *http.ResponseController
	pause time.Duration
}

func (p paced) Read(b []byte) (int, error) {
	_ = p.rc.SetReadDeadline(time.Now().Add(p.pause)) // not supported: no network under it
	_ = p.rc.SetWriteDeadline(time.Now().Add(2 * p.pause))
	return p.from.Read(b)
}
