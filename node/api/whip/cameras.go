package whip

import (
	"net/http"

	"outrider/media"
	"outrider/node/api/wire"
	"outrider/node/cameras"
	"outrider/node/internal/httpd"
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
	}, httpd.Video, httpd.Audio)
	t.Handle("POST /v1/cameras", httpd.Operator, func(w http.ResponseWriter, r *httpd.Request) error {
		var in wire.NewCamera
		if err := r.Decode(&in); err != nil {
			return err
		}
		send, watch, err := c.Add(in.Name)
		at := "/v1/cameras/" + in.Name
		return answer(w, http.StatusCreated, wire.CameraTokens{Name: in.Name, WHIP: at + "/whip", SendToken: send, WHEP: at + "/whep", WatchToken: watch, RTSPPort: c.RTSPPort()}, err)
	})
	t.Handle("DELETE /v1/cameras/{name}", httpd.Operator, func(w http.ResponseWriter, r *httpd.Request) error {
		return answer(w, http.StatusNoContent, nil, c.Remove(r.PathValue("name")))
	})
	t.Handle("POST /v1/cameras/{name}/watch", httpd.Member, func(w http.ResponseWriter, r *httpd.Request) error {
		var in wire.MediaOffer
		if err := r.Decode(&in); err != nil {
			return err
		}
		a, err := c.Show(r.Context(), r.User, r.PathValue("name"), media.Offer{SDP: in.SDP, TCPOnly: in.Transport == "tcp", Loopback: r.Local})
		return answer(w, http.StatusOK, wire.MediaAnswer{SDP: a.SDP}, err)
	}, httpd.Video, httpd.Audio, httpd.PerItem("tcp-only"))
	return t
}
