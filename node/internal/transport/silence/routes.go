package silence

import (
	"context"

	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the routes for radio silence.
func Routes(s *Service) (t httpd.Table) {
	t.Handle("GET /v1/silence", httpd.Operator, httpd.JSON(func(*httpd.Request) (any, error) { return s.Status(), nil })).Describe(httpd.Doc{
		Summary: "Show radio silence", Response: wire.Silences{},
	})
	t.Handle("POST /v1/silence", httpd.Operator, httpd.Posted(func(_ context.Context, in wire.Silence) (wire.Silences, error) {
		err := s.Begin(in)
		return s.Status(), err
	})).Describe(httpd.Doc{
		Summary: "Begin radio silence", Request: wire.Silence{}, Response: wire.Silences{},
		Text: "For `for_s` seconds, silences all links, or all but those in `except`, or those in `links`. It replaces an order " +
			"for the same links, and adds to other orders. The response comes once the silence is in force. An unknown link " +
			"is `404`. With `wifi_off`, the package's Wi-Fi service also switches all Wi-Fi off until the silence ends.",
	})
	t.Handle("POST /v1/silence/end", httpd.Operator, httpd.Posted(func(_ context.Context, in wire.SilenceEnd) (wire.Silences, error) {
		err := s.End(in.Links)
		return s.Status(), err
	})).Describe(httpd.Doc{
		Summary: "End radio silence", Request: wire.SilenceEnd{}, Response: wire.Silences{},
		Text: "Releases `links`, or all links. An unknown link is `404`.",
	})
	return t
}
