package textbridge

import (
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the routes for bridges. A member starts one, since it posts in that member's name.
func Routes(s *Service) (t httpd.Table) {
	t.Handle("GET /v1/radio-bridges", httpd.Insiders, httpd.JSON(func(r *httpd.Request) (any, error) {
		return wire.RadioBridges{Bridges: s.List(r.Context())}, nil
	})).Describe(httpd.Doc{
		Summary: "List Meshtastic bridges", Response: wire.RadioBridges{},
		Text: "Returns `bridges`, each with `channel`, `in`, `user`, `state` (`running`, `not-allowed`, `logged-out`, " +
			"`not-in-room`, `no-radio`), and the numbers of texts `sent`, `received` and `dropped` since the node started.",
	})
	t.Handle("PUT /v1/radio-bridges/{name}", httpd.Member, httpd.JSON(func(r *httpd.Request) (any, error) {
		return s.Start(r.Context(), r.User, r.PathValue("name"))
	})).Describe(httpd.Doc{
		Summary: "Start a Meshtastic bridge", Response: wire.RadioBridge{},
		Text: "Starts the bridge to the Meshtastic channel of that name, as the logged-in member. `409` unless a policy allows " +
			"it and a radio has the channel.",
	})
	t.Handle("DELETE /v1/radio-bridges/{name}", httpd.Insiders, httpd.JSON(func(r *httpd.Request) (any, error) {
		return nil, s.Stop(r.PathValue("name"))
	})).Describe(httpd.Doc{
		Summary: "Stop a Meshtastic bridge",
	})
	return t
}
