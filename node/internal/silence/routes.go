package silence

import (
	"context"

	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// Routes returns the routes for radio silence.
func Routes(s *Service) (t httpd.Table) {
	t.Handle("GET /v1/silence", httpd.Operator, httpd.JSON(func(*httpd.Request) (any, error) { return s.Status(), nil }))
	t.Handle("POST /v1/silence", httpd.Operator, httpd.Posted(func(_ context.Context, in wire.Silence) (wire.Silences, error) {
		err := s.Begin(in)
		return s.Status(), err
	}))
	t.Handle("POST /v1/silence/end", httpd.Operator, httpd.Posted(func(_ context.Context, in wire.SilenceEnd) (wire.Silences, error) {
		err := s.End(in.Links)
		return s.Status(), err
	}))
	return t
}
