package packetradio

import (
	"context"

	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the routes for packet radios. They are the operator's alone: the node writes
// to whatever device or address they name.
func Routes(s *Service) (t httpd.Table) {
	t.Handle("GET /v1/radios", httpd.Operator, httpd.JSON(func(*httpd.Request) (any, error) { return wire.Radios{Radios: s.List()}, nil })).Describe(httpd.Doc{
		Summary: "List packet radios", Response: wire.Radios{},
		Text: "Returns `radios`.",
	})
	t.Handle("POST /v1/radios", httpd.Operator, httpd.Posted(func(_ context.Context, in wire.RadioSettings) (wire.Radio, error) { return s.Add(in) })).Describe(httpd.Doc{
		Summary: "Add a packet radio", Request: wire.RadioSettings{}, Response: wire.Radio{},
		Text: "Returns the radio without waiting for its device. A name or device that is in use, or a ninth radio, is " +
			"`409 wrong_state`.",
	})
	t.Handle("PUT /v1/radios/{name}", httpd.Operator, httpd.JSON(func(r *httpd.Request) (any, error) {
		in := wire.RadioSettings{Name: r.PathValue("name")}
		if err := r.Decode(&in); err != nil {
			return nil, err
		}
		if in.Name != r.PathValue("name") {
			return nil, httpd.BadRequest("a radio cannot be renamed: remove it and add it again")
		}
		return s.Set(in)
	})).Describe(httpd.Doc{
		Summary: "Change a packet radio", Request: wire.RadioSettings{}, Response: wire.Radio{},
		Text: "Replaces the radio's settings, and responds as `POST /v1/radios`.",
	})
	t.Handle("POST /v1/radios/{name}/audit", httpd.Operator, httpd.JSON(func(r *httpd.Request) (any, error) {
		var in wire.RadioAuditRequest
		if err := r.Decode(&in); err != nil {
			return nil, err
		}
		return s.Audit(r.Context(), r.PathValue("name"), in.Fix)
	})).Describe(httpd.Doc{
		Summary: "Audit a radio's device", Request: wire.RadioAuditRequest{}, Response: wire.RadioAudit{},
		Text: "Reads the settings of a Meshtastic device or an RNode, and returns `findings`. Each `setting` that is named in `fix` and has a " +
			"`safe` value is set to it; `changed` lists those that the device confirmed. This can take a minute. Another kind of " +
			"radio, a device that does not answer, or a second audit at the same time is `409 wrong_state`.",
	})
	t.Handle("DELETE /v1/radios/{name}", httpd.Operator, httpd.JSON(func(r *httpd.Request) (any, error) { return nil, s.Remove(r.PathValue("name")) })).Describe(httpd.Doc{
		Summary: "Remove a packet radio",
	})
	return t
}
