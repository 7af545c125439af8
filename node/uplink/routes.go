package uplink

import (
	"context"
	"net/http"
	"time"

	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/internal/httpapi/httpd"
)

// Core is the node's connection to the core, the optional servers that relay bundles between
// sites. The HTTP routes of [Routes] call it.
type Core interface {
	// Core returns the state of the connection.
	Core() CoreStatus
	// Sync contacts the core now. It returns when transfers have finished or stalled, or when
	// ctx ends.
	Sync(ctx context.Context) (CoreStatus, error)
}

// CoreStatus is the state of a node's connection to the core.
type CoreStatus struct {
	Configured bool
	Up         bool
	Node       string    // this node's name at the core
	Reached    time.Time // when the connection was last up, by the node's clock; zero means never
	Code       string    // why it is not up: pin, credentials, refused, opsec, no_proxy, service, unreachable
	Error      string    // the same reason as a sentence
	ErrorSince time.Time // when the connection went down
	SkewS      int64     // the core's clock minus this node's, in seconds; set while the connection is up
	Mailboxes  int       // number of recipient tags that this node reads
	Waiting    int       // bundles that wait to be uploaded
	Arriving   int       // downloaded bundles and purge records that are not on disk yet
	InSync     bool      // nothing waits on either side
	Full       bool      // the core has no room

	Route                  string // direct, or the proxy in use
	Pending                int    // items that wait at the core
	MinPrecedence          string // a metered link now holds back messages below this precedence; empty if none
	UsedBytes, BudgetBytes int64  // today's usage and budget of the link; a budget of 0 is unlimited

	// Counters since the node started: items uploaded, found already present, sent again and
	// downloaded; names occupied by other content; and parcels that did not match their name.
	Stored, Present, Resent, Pulled, Squatted, Malformed uint64

	Checked, Lost uint64 // acknowledged items that were verified at the core; items and chunks that were missing

	UniqueBytes int64          // size of the distinct bundles and purge records transferred, without files
	Gateways    *wire.Gateways // other nodes that serve this one
}

// maxSync is the longest wait that POST /v1/core/sync accepts.
const maxSync = 10 * time.Minute

// Routes returns the routes for syncing with the core.
func Routes(c Core) (t httpd.Table) {
	r := coreRoutes{c}
	t.Handle("GET /v1/core", httpd.Insiders, r.status).Describe(httpd.Doc{
		Summary: "Get the state of the core connection", Response: wire.Core{},
		Text: "Returns `configured`, `up`, `last_reached` (or `null`), `clock_skew_s`, `mailboxes`, `full`, and `node`, this " +
			"node's name at the core. While the connection is down, it has `error`, `down_since` and a `code`: `pin` (the " +
			"core's key is not a pinned one), `credentials`, `refused`, `opsec`, `no_proxy` (a policy demands a proxy), " +
			"`service` (a server answers, but the mailbox service fails) or `unreachable`. `waiting` counts what is to be " +
			"uploaded, and `arriving` what was downloaded but is not on disk yet. `in_sync` says that both are 0.\n\n" +
			"The counters run from the node's start: messages `stored`, already `present` (also a success), `resent` and " +
			"`pulled`; names found occupied by other content (`squatted`); and parcels that did not match their name " +
			"(`malformed`). `checked` counts acknowledged items that were verified at the core, and `lost` the items and " +
			"chunks that it then lacked. `unique_bytes` is the size of the distinct bundles and purge records that have " +
			"crossed this node's link, without files.\n\n" +
			"Where they apply, there are also `route` (`direct` or the proxy in use), `pending` (at most this many items wait " +
			"at the core), today's `used_bytes` and `budget_bytes` of the link, and `min_precedence` (a metered link now " +
			"holds back messages below it).\n\n" +
			"`gateways` lists the other nodes whose backhaul serves this one, best first, as of their last reports: `node`, " +
			"`name`, `up`, `last_heard`, `last_sync` (or `null`) and `waiting`. `silent` marks an overdue report, `limited` a " +
			"metered link or a full core, `service_fails` a working backhaul to a core whose mailbox service fails, and " +
			"`sharing` a gateway that does part of this one's work. `gateway` in `GET /v1/status` has the same form, and " +
			"names the best gateway, which may be this node.",
	})
	t.Handle("POST /v1/core/sync", httpd.Operator, r.sync).Describe(httpd.Doc{
		Summary: "Sync with the core", Request: wire.CoreSync{}, Response: wire.Core{},
		Text: "Contacts the core at once, and verifies what it has acknowledged. Waits up to `wait_s` (1 to 600), and responds " +
			"as `GET /v1/core` once all messages and uploads are transferred or progress has stopped. " +
			"It does not wait for downloads of files. `409 no_core` if no core is configured.",
	})
	return t
}

type coreRoutes struct{ core Core }

func coreView(c CoreStatus) wire.Core {
	return wire.Core{
		Configured: c.Configured, Up: c.Up, Node: c.Node, Reached: wire.AtOrNull(c.Reached), Code: c.Code, Error: c.Error, ErrorSince: wire.At(c.ErrorSince),
		SkewS: c.SkewS, Mailboxes: c.Mailboxes, Waiting: c.Waiting, Arriving: c.Arriving, InSync: c.InSync, Full: c.Full,
		Route: c.Route, Pending: c.Pending, MinPrecedence: c.MinPrecedence, UsedBytes: c.UsedBytes, BudgetBytes: c.BudgetBytes,
		Stored: c.Stored, Present: c.Present, Resent: c.Resent, Pulled: c.Pulled, Squatted: c.Squatted, Malformed: c.Malformed,
		UniqueBytes: c.UniqueBytes, Checked: c.Checked, Lost: c.Lost, Gateways: c.Gateways,
	}
}

// status is GET /v1/core.
func (c coreRoutes) status(w http.ResponseWriter, _ *httpd.Request) error {
	httpd.WriteJSON(w, http.StatusOK, coreView(c.core.Core()))
	return nil
}

// sync is POST /v1/core/sync.
func (c coreRoutes) sync(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.CoreSync
	if err := r.Decode(&in); err != nil {
		return err
	}
	wait := time.Duration(in.WaitS) * time.Second
	if in.WaitS < 1 || in.WaitS > int64(maxSync/time.Second) {
		return httpd.BadRequest("wait_s must be 1 to %d", int64(maxSync/time.Second))
	}
	if !c.core.Core().Configured {
		return apierr.ErrNoCore
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(wait + r.Pause))
	ctx, cancel := context.WithTimeout(r.Context(), wait)
	defer cancel()
	st, err := c.core.Sync(ctx)
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusOK, coreView(st))
	return nil
}
