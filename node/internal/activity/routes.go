package activity

import (
	"context"

	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// Routes returns the routes for the event log and the usage statistics.
func Routes(events func() (wire.EventLog, error), usage func(context.Context) wire.Usage) (t httpd.Table) {
	t.Handle("GET /v1/event-log", httpd.Operator, httpd.JSON(func(*httpd.Request) (any, error) { return events() }))
	t.Handle("GET /v1/usage", httpd.Operator, httpd.JSON(func(r *httpd.Request) (any, error) { return usage(r.Context()), nil }))
	return t
}
