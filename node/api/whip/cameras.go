package whip

import (
	"net/http"

	"outrider/media"
	"outrider/node/api/wire"
	"outrider/node/cameras"
	"outrider/node/internal/httpapi/httpd"
)

// CameraRoutes returns the routes for managing and watching cameras.
func CameraRoutes(c *cameras.Cameras) (t httpd.Table) {
	answer := func(w http.ResponseWriter, status int, body any, err error) error {
		if err == nil {
			httpd.WriteJSON(w, status, body)
		}
		return Refusal(err)
	}
	t.Handle("GET /v1/cameras", httpd.Insiders, func(w http.ResponseWriter, _ *httpd.Request) error {
		list, err := c.List()
		return answer(w, http.StatusOK, list, err)
	}, httpd.Video, httpd.Audio).Describe(httpd.Doc{
		Summary: "List cameras", Response: wire.Cameras{},
		Text: "Returns `enabled` and `cameras`, each with `name`, `sealed` (always false), `live`, `since`, `video` (`VP8` or " +
			"`H264`), `audio`, `rate_bps` and `viewers`.",
	})
	t.Handle("POST /v1/cameras", httpd.Operator, func(w http.ResponseWriter, r *httpd.Request) error {
		var in wire.NewCamera
		if err := r.Decode(&in); err != nil {
			return err
		}
		send, watch, err := c.Add(in.Name)
		at := "/v1/cameras/" + in.Name
		return answer(w, http.StatusCreated, wire.CameraTokens{Name: in.Name, WHIP: at + "/whip", SendToken: send, WHEP: at + "/whep", WatchToken: watch, RTSPPort: c.RTSPPort()}, err)
	}).Describe(httpd.Doc{
		Summary: "Add a camera", Request: wire.NewCamera{}, Response: wire.CameraTokens{}, Status: 201,
		Text: "`name` has 1 to 32 of `a-z 0-9 -`. Returns `name`, `sealed`, the paths `whip` and `whep`, and their `send_token` " +
			"and `watch_token`, which are shown only once. With RTSP on, the tokens work at `rtsp_port` as passwords for the " +
			"path `/NAME`. A node has at most 32 cameras.",
	})
	t.Handle("DELETE /v1/cameras/{name}", httpd.Operator, func(w http.ResponseWriter, r *httpd.Request) error {
		return answer(w, http.StatusNoContent, nil, c.Remove(r.PathValue("name")))
	}).Describe(httpd.Doc{
		Summary: "Remove a camera",
		Text:    "Invalidates the camera's tokens and ends all its connections.",
	})
	t.Handle("POST /v1/cameras/{name}/watch", httpd.Member, func(w http.ResponseWriter, r *httpd.Request) error {
		var in wire.MediaOffer
		if err := r.Decode(&in); err != nil {
			return err
		}
		a, err := c.Show(r.Context(), r.User, r.PathValue("name"), media.Offer{SDP: in.SDP, TCPOnly: in.Transport == "tcp", Loopback: r.Local})
		return answer(w, http.StatusOK, wire.MediaAnswer{SDP: a.SDP}, err)
	}, httpd.Video, httpd.Audio, httpd.PerItem("tcp-only")).Describe(httpd.Doc{
		Summary: "Watch a camera", Request: wire.MediaOffer{}, Response: wire.MediaAnswer{},
		Text: "For a logged-in user. Request and response are as for `POST /v1/calls/{id}/media`. The policy options for audio, " +
			"video and TCP apply, also to streams that are already open. A guest gets `not_allowed`. A user has at most 8 " +
			"streams open; another one ends the oldest.",
	})
	return t
}
