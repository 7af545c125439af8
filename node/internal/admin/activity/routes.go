package activity

import (
	"context"

	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the routes for the event log and the usage statistics.
func Routes(events func() (wire.EventLog, error), usage func(context.Context) wire.Usage) (t httpd.Table) {
	t.Handle("GET /v1/event-log", httpd.Operator, httpd.JSON(func(*httpd.Request) (any, error) { return events() })).Describe(httpd.Doc{
		Summary: "Get the event log", Response: wire.EventLog{},
		Text: "Returns `level` and `events`, oldest first. An event has `at`, `action` and `error`, and depending on the level " +
			"`messaging`, `user`, `address`, `client`, `platform` and `recipients`.",
	})
	t.Handle("GET /v1/usage", httpd.Operator, httpd.JSON(func(r *httpd.Request) (any, error) { return usage(r.Context()), nil })).Describe(httpd.Doc{
		Summary: "Get usage statistics", Response: wire.Usage{},
		Text: "Returns `registered`, `pending`, `devices`, `nodes`, `counted_nodes`, `versions`, `active` (users by `day`, " +
			"`week` and `month`) and `days`.",
	})
	return t
}
