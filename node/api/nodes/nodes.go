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
	"outrider/node/internal/httpapi/httpd"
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

// safeguards are optional methods of a Fleet, for rollback and second signatures. They are not
// part of Fleet because that interface is already released, and new methods would break other
// implementations of it.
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
	t.Handle("GET /v1/nodes", httpd.Monitors, httpd.JSON(func(r *httpd.Request) (any, error) { return f.List(r.Context()), nil })).Describe(httpd.Doc{
		Summary: "List all nodes", Response: wire.Nodes{},
		Text: "The request transmits nothing to other nodes. `report` is missing until a node has reported. `ends` is the " +
			"expiry of its certificate. `named` says that an admin chose its name. `power` is `mains`, `battery`, " +
			"`undervoltage` or `unknown`. A finding has `sentence` and `cure` if its node alone was asked. A report's " +
			"`neighbours` are the ids of up to six nodes that it had heard in the previous five minutes; earlier releases " +
			"report none. Its `storage_lock` is `passphrase`, `usb`, `tpm` or `unknown`, and is missing without a lock.",
	})
	t.Handle("GET /v1/nodes/pulse", httpd.Admins, httpd.JSON(func(*httpd.Request) (any, error) { return f.Pulse(), nil })).Describe(httpd.Doc{
		Summary: "Check this node's liveness", Response: wire.Pulse{},
		Text: "The installed program reads this from a new version during its trial period. It has `version` and `contact`, " +
			"which counts a node or the core but not a USB drive. On trial, `contact` means that the test message was " +
			"acknowledged, and `not_stored` is true until that message is stored. `disk_failing` is true while a disk error stops the store.",
	})
	t.Handle("POST /v1/nodes/ask", httpd.Admins, order(f.Ask)).Describe(httpd.Doc{
		Summary: "Ask nodes to report", Request: wire.NodesCall{}, Response: wire.Nodes{},
		Text: "Asks all nodes, or only `node`.",
	})
	t.Handle("POST /v1/nodes/name", httpd.Admins, order(f.Name)).Describe(httpd.Doc{
		Summary: "Name a node", Request: wire.NodesCall{}, Response: wire.Nodes{},
		Text: "Takes `node` and `name`, at most 64 bytes. An empty name removes it.",
	})
	t.Handle("POST /v1/nodes/settings", httpd.Admins, order(f.Push)).Describe(httpd.Doc{
		Summary: "Push settings to nodes", Request: wire.NodesCall{}, Response: wire.Nodes{},
		Text: "Takes `node`, `set` (keys from `pushable`, with values as text) and `reset` (keys for which the node's own file " +
			"applies again). `watch_s` is how long the node must keep answering afterwards, and `within_s` how soon it must " +
			"have a neighbour. Both are at most a day.",
	})
	t.Handle("POST /v1/updates", httpd.Admins, order(f.Offer)).Describe(httpd.Doc{
		Summary: "Offer an update", Request: wire.NodesCall{}, Response: wire.Nodes{},
		Text: "Signs and distributes uploaded binaries. Takes `version`, `way`, and in `programs` the SHA-256 of one binary for " +
			"each architecture. A file that is not a complete Outrider binary of `version` is refused with 400. The node " +
			"makes deltas from its own binary, from the previous package, and from up to 8 uploaded earlier binaries whose " +
			"SHA-256 are in `from`. It lists them as `deltas`, and a program as `held` until a node needs it whole. With " +
			"`whole` or the way `only-by-stick` it makes none. If the list of nodes has a `release_key`, `checksums` and " +
			"`checksums_signature` must hold the texts of the release's `SHA256SUMS` and `SHA256SUMS.minisig`.",
	})
	t.Handle("POST /v1/updates/start", httpd.Admins, order(f.Start)).Describe(httpd.Doc{
		Summary: "Start a rollout", Request: wire.NodesCall{}, Response: wire.Nodes{},
		Text: "Takes `version`, and optionally `nodes` (at most 64), `watch_s` and `within_s`.",
	})
	t.Handle("POST /v1/updates/stop", httpd.Admins, order(f.Stop)).Describe(httpd.Doc{
		Summary: "Stop a rollout", Request: wire.NodesCall{}, Response: wire.Nodes{},
	})
	t.Handle("POST /v1/updates/programs", httpd.Admins, upload).Describe(httpd.Doc{
		Summary: "Upload a binary", Request: httpd.Binary, Response: wire.Program{},
		Text: "The body is one binary of at most 256 MiB. No password is needed. Returns the program as `GET /v1/nodes` lists " +
			"it, and its `version`. The node keeps the last 16 until it stops.",
	})
	if s, ok := f.(safeguards); ok {
		t.Handle("POST /v1/updates/undo", httpd.Admins, order(s.Undo)).Describe(httpd.Doc{
			Summary: "Roll back an update", Request: wire.NodesCall{}, Response: wire.Nodes{},
			Text: "Takes the fields of `POST /v1/updates/start`, and rolls nodes back from `version`.",
		})
		t.Handle("POST /v1/updates/approve", httpd.Admins, order(s.Approve)).Describe(httpd.Doc{
			Summary: "Add a second signature", Request: wire.NodesCall{}, Response: wire.Nodes{},
			Text: "Takes `version` and the hashes of all `programs`. With a pinned release key, also `checksums` and `checksums_signature`.",
		})
		t.Handle("POST /v1/updates/signatures", httpd.Admins, order(s.RequireSignatures)).Describe(httpd.Doc{
			Summary: "Set how many signatures an update needs", Request: wire.NodesCall{}, Response: wire.Nodes{},
			Text: "`signatures` 2 requires a second admin for packages. 1 ends that, once two admins have sent it. Meanwhile the " +
				"list has `second_signature`, and starting a rollout is `409` until another admin has approved the package.",
		})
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
	if err == io.EOF { // a slow machine takes minutes to compress the binary
		_ = p.rc.SetReadDeadline(time.Now().Add(packTime))
		_ = p.rc.SetWriteDeadline(time.Now().Add(packTime))
	}
	return n, err
}
