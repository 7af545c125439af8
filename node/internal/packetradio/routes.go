package packetradio

import (
	"context"

	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// Routes returns the routes for packet radios. They are the operator's alone: the node writes
// to whatever device or address they name.
func Routes(s *Service) (t httpd.Table) {
	t.Handle("GET /v1/radios", httpd.Operator, httpd.JSON(func(*httpd.Request) (any, error) { return wire.Radios{Radios: s.List()}, nil }))
	t.Handle("POST /v1/radios", httpd.Operator, httpd.Posted(func(_ context.Context, in wire.RadioSettings) (wire.Radio, error) { return s.Add(in) }))
	t.Handle("PUT /v1/radios/{name}", httpd.Operator, httpd.JSON(func(r *httpd.Request) (any, error) {
		in := wire.RadioSettings{Name: r.PathValue("name")}
		if err := r.Decode(&in); err != nil {
			return nil, err
		}
		if in.Name != r.PathValue("name") {
			return nil, httpd.BadRequest("a radio cannot be renamed: remove it and add it again")
		}
		return s.Set(in)
	}))
	t.Handle("DELETE /v1/radios/{name}", httpd.Operator, httpd.JSON(func(r *httpd.Request) (any, error) { return nil, s.Remove(r.PathValue("name")) }))
	return t
}
