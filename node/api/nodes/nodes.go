// Package nodes implements the HTTP endpoints for the node list, remote settings and updates.
//
// Start with [Routes]. Package api mounts the routes, and API.md describes them.
package nodes

import (
	"context"
	"io"
	"net/http"
	"time"

	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// Fleet is the service behind these endpoints. The methods that take a wire.NodesCall send a
// command to other nodes, and need the admin key.
type Fleet interface {
	List(context.Context) wire.Nodes                         // lists all nodes of the network
	Pulse() wire.Pulse                                       // reports this node's liveness
	HandIn(context.Context, io.Reader) (wire.Program, error) // stores a binary for an update

	Ask(context.Context, wire.NodesCall) error   // asks nodes to report
	Name(context.Context, wire.NodesCall) error  // names a node
	Push(context.Context, wire.NodesCall) error  // pushes settings
	Offer(context.Context, wire.NodesCall) error // signs and distributes an update
	Start(context.Context, wire.NodesCall) error // starts its rollout
	Stop(context.Context, wire.NodesCall) error  // stops its rollout
}

// safeguards are optional methods of a Fleet, for rollback and second signatures. Adding them
// to the released interface would break its other implementations.
type safeguards interface {
	Undo(context.Context, wire.NodesCall) error
	Approve(context.Context, wire.NodesCall) error
	RequireSignatures(context.Context, wire.NodesCall) error
}

// Routes returns the endpoints of this package.
func Routes(f Fleet) (t httpd.Table) {
	order := func(give func(context.Context, wire.NodesCall) error) httpd.Handler {
		return httpd.JSON(func(r *httpd.Request) (any, error) {
			var in wire.NodesCall
			if err := r.Decode(&in); err != nil {
				return nil, err
			}
			var err error
			r.WithoutDeadline(func() { err = give(r.Context(), in) }) // storing a package can take minutes
			if err != nil {
				return nil, err
			}
			return f.List(r.Context()), nil
		})
	}
	upload := func(w http.ResponseWriter, r *httpd.Request) error {
		program, err := f.HandIn(r.Context(), deadlineReader{r.Body, http.NewResponseController(w), r.Pause})
		return httpd.Respond(w, program, err)
	}
	t.Handle("GET /v1/nodes", httpd.Monitors, httpd.JSON(func(r *httpd.Request) (any, error) { return f.List(r.Context()), nil }))
	t.Handle("GET /v1/nodes/pulse", httpd.Admins, httpd.JSON(func(*httpd.Request) (any, error) { return f.Pulse(), nil }))
	t.Handle("POST /v1/nodes/ask", httpd.Admins, order(f.Ask))
	t.Handle("POST /v1/nodes/name", httpd.Admins, order(f.Name))
	t.Handle("POST /v1/nodes/settings", httpd.Admins, order(f.Push))
	t.Handle("POST /v1/updates", httpd.Admins, order(f.Offer))
	t.Handle("POST /v1/updates/start", httpd.Admins, order(f.Start))
	t.Handle("POST /v1/updates/stop", httpd.Admins, order(f.Stop))
	t.Handle("POST /v1/updates/programs", httpd.Admins, upload)
	if s, ok := f.(safeguards); ok {
		t.Handle("POST /v1/updates/undo", httpd.Admins, order(s.Undo))
		t.Handle("POST /v1/updates/approve", httpd.Admins, order(s.Approve))
		t.Handle("POST /v1/updates/signatures", httpd.Admins, order(s.RequireSignatures))
	}
	return t
}

// packTime is how long the response to an upload may take after the last byte of the body.
const packTime = 30 * time.Minute

// deadlineReader extends the connection's deadlines with each read, so that an upload can take
// any time as long as it makes progress.
type deadlineReader struct {
	from  io.Reader
	rc    *http.ResponseController
	pause time.Duration // longest wait for one read
}

func (p deadlineReader) Read(b []byte) (int, error) {
	_ = p.rc.SetReadDeadline(time.Now().Add(p.pause)) // fails only without a network connection
	_ = p.rc.SetWriteDeadline(time.Now().Add(2 * p.pause))
	n, err := p.from.Read(b)
	if err == io.EOF { // a slow board takes minutes to pack the binary
		_ = p.rc.SetReadDeadline(time.Now().Add(packTime))
		_ = p.rc.SetWriteDeadline(time.Now().Add(packTime))
	}
	return n, err
}
