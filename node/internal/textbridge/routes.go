package textbridge

import (
	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// Routes returns the routes for bridges. A member starts one, since it posts in that member's name.
func Routes(s *Service) (t httpd.Table) {
	t.Handle("GET /v1/radio-bridges", httpd.Insiders, httpd.JSON(func(r *httpd.Request) (any, error) {
		return wire.RadioBridges{Bridges: s.List(r.Context())}, nil
	}))
	t.Handle("PUT /v1/radio-bridges/{name}", httpd.Member, httpd.JSON(func(r *httpd.Request) (any, error) {
		return s.Start(r.Context(), r.User, r.PathValue("name"))
	}))
	t.Handle("DELETE /v1/radio-bridges/{name}", httpd.Insiders, httpd.JSON(func(r *httpd.Request) (any, error) {
		return nil, s.Stop(r.PathValue("name"))
	}))
	return t
}
