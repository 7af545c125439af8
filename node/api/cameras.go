package api

import (
	"net/http"

	"outrider/media"
	"outrider/node/api/whip"
	"outrider/node/api/wire"
	"outrider/node/cameras"
)

// ServeCameras adds the calls of package whip, and those with which the operator
// names cameras and users watch them.
func ServeCameras(c *cameras.Cameras) Feature {
	answer := func(w http.ResponseWriter, status int, body any, err error) error {
		if err == nil && body == nil {
			w.WriteHeader(status)
		} else if err == nil {
			writeJSON(w, status, body)
		}
		return callError(whip.Refusal(err))
	}
	return func(m *router) {
		for pattern, call := range whip.Calls(c) {
			m.anybody(pattern, func(w http.ResponseWriter, r *http.Request) error { return callError(call(w, r)) })
		}
		m.operatorOrUser("GET /v1/cameras", func(w http.ResponseWriter, _ *http.Request) error {
			list, err := c.List()
			return answer(w, http.StatusOK, list, err)
		})
		m.operator("POST /v1/cameras", func(w http.ResponseWriter, r *http.Request) error {
			var in wire.NewCamera
			if err := decodeJSON(r, &in); err != nil {
				return err
			}
			send, watch, err := c.Add(in.Name)
			at := "/v1/cameras/" + in.Name
			return answer(w, http.StatusCreated, wire.CameraTokens{Name: in.Name, WHIP: at + "/whip", SendToken: send, WHEP: at + "/whep", WatchToken: watch}, err)
		})
		m.operator("DELETE /v1/cameras/{name}", func(w http.ResponseWriter, r *http.Request) error {
			return answer(w, http.StatusNoContent, nil, c.Remove(r.PathValue("name")))
		})
		m.user("POST /v1/cameras/{name}/watch", func(w http.ResponseWriter, r *http.Request, ses *session) error {
			var in wire.MediaOffer
			if err := decodeJSON(r, &in); err != nil {
				return err
			}
			a, err := c.Show(r.Context(), ses.id, r.PathValue("name"), media.Offer{SDP: in.SDP, TCPOnly: in.Transport == "tcp", Loopback: whip.Local(r)})
			return answer(w, http.StatusOK, wire.MediaAnswer{SDP: a.SDP}, err)
		})
	}
}
