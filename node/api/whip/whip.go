// Package whip implements the HTTP endpoints for publishing video by WHIP (RFC 9725)
// and playing it by WHEP. Package api routes them, and API.md describes them.
package whip

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strings"

	"outrider/media"
	"outrider/media/rtc"
	"outrider/node/api/wire"
	"outrider/node/cameras"
	"outrider/node/internal/httpd"
)

const sdpType = "application/sdp"

// Routes returns the endpoints of this package. Each checks the camera's token itself.
func Routes(c *cameras.Cameras) (t httpd.Table) {
	for end, as := range map[string]cameras.Right{"whip": cameras.Send, "whep": cameras.Watch} {
		t.Handle("POST /v1/cameras/{name}/"+end, httpd.Public, func(w http.ResponseWriter, r *httpd.Request) error { return connect(c, as, w, r) })
		t.Handle("GET /v1/cameras/{name}/"+end, httpd.Public, func(w http.ResponseWriter, r *httpd.Request) error {
			return done(w, http.StatusNoContent, c.Admit(r.PathValue("name"), token(r), as))
		})
		t.Handle("OPTIONS /v1/cameras/{name}/"+end, httpd.Public, func(w http.ResponseWriter, _ *httpd.Request) error {
			w.Header().Set("Accept-Post", sdpType)
			return nil
		})
	}
	for _, method := range []string{http.MethodGet, http.MethodPatch, http.MethodDelete} {
		t.Handle(method+" /v1/cameras/{name}/sessions/{id}", httpd.Public, func(w http.ResponseWriter, r *httpd.Request) error { return session(c, w, r) })
	}
	t.Handle("OPTIONS /v1/cameras/{name}/sessions/{id}", httpd.Public, func(http.ResponseWriter, *httpd.Request) error { return nil })
	return t
}

func token(r *httpd.Request) string {
	scheme, t, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(t)
}

func done(w http.ResponseWriter, status int, err error) error {
	if errors.Is(err, cameras.ErrToken) {
		w.Header().Set("WWW-Authenticate", "Bearer")
	}
	if err == nil {
		w.WriteHeader(status)
	}
	return Refusal(err)
}

func hasType(r *httpd.Request, want string) error {
	if t, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); t != want {
		return &wire.Error{Status: http.StatusUnsupportedMediaType, Code: "bad_content_type", Message: "the body must be " + want}
	}
	return nil
}

func connect(c *cameras.Cameras, as cameras.Right, w http.ResponseWriter, r *httpd.Request) error {
	name := r.PathValue("name")
	if err := c.Admit(name, token(r), as); err != nil { // before a stranger's body is read
		return done(w, 0, err)
	}
	if err := hasType(r, sdpType); err != nil {
		return err
	}
	offer, err := io.ReadAll(io.LimitReader(r.Body, rtc.MaxOffer+1))
	if err != nil {
		return &wire.Error{Status: http.StatusRequestTimeout, Code: "too_slow", Message: "the offer stopped coming"}
	}
	if len(offer) > rtc.MaxOffer {
		return &wire.Error{Status: http.StatusRequestEntityTooLarge, Code: "too_large", Message: fmt.Sprintf("an offer has %d bytes at most", rtc.MaxOffer)}
	}
	id, answer, err := c.Connect(r.Context(), name, token(r), as, media.Offer{SDP: string(offer), Loopback: r.Local})
	if err != nil {
		return done(w, 0, err)
	}
	at := fmt.Sprintf("/v1/cameras/%s/sessions/%x", name, id[:])
	if r.TLS != nil { // whole, since ffmpeg takes no other
		at = "https://" + r.Host + at
	} else {
		at = "http://" + r.Host + at
	}
	w.Header().Set("Location", at)
	w.Header().Set("Content-Type", sdpType)
	w.Header().Set("Content-Length", fmt.Sprint(len(answer.SDP)))
	w.WriteHeader(http.StatusCreated)
	_, _ = io.WriteString(w, answer.SDP) // a client that has gone is noticed by its silence
	return nil
}

func session(c *cameras.Cameras, w http.ResponseWriter, r *httpd.Request) error {
	var id rtc.Session // zero is nobody's
	if b, err := hex.DecodeString(r.PathValue("id")); err == nil && len(b) == len(id) {
		id = rtc.Session(b)
	}
	err := c.Session(r.PathValue("name"), token(r), id, r.Method == http.MethodDelete)
	switch {
	case r.Method == http.MethodDelete:
		return done(w, http.StatusOK, err)
	case r.Method != http.MethodPatch || err != nil:
	case strings.Trim(r.Header.Get("If-Match"), `"`) == "*":
		return &wire.Error{Status: http.StatusUnprocessableEntity, Code: "bad_request", Message: "ICE is not restarted", Hint: "send a new offer"}
	default:
		err = hasType(r, "application/trickle-ice-sdpfrag") // its candidates are not needed: the node learns them from the checks
	}
	return done(w, http.StatusNoContent, err)
}

var refusals = []struct {
	is     error
	status int
	code   string
	hint   string
}{
	{cameras.ErrOff, http.StatusConflict, "cameras_off", "run `outrider config set calls.cameras true` and restart the node"},
	{cameras.ErrToken, http.StatusUnauthorized, "bad_token", "send the token that `outrider camera add` has printed as Authorization: Bearer"},
	{cameras.ErrGuest, http.StatusForbidden, "not_allowed", ""},
	{cameras.ErrName, http.StatusBadRequest, "bad_request", ""},
	{cameras.ErrTooMany, http.StatusConflict, "wrong_state", ""},
	{cameras.ErrExists, http.StatusConflict, "exists", "for new tokens remove it and add it again"},
	{cameras.ErrNotFound, http.StatusNotFound, "not_found", ""},
	{rtc.ErrNoFeed, http.StatusConflict, "wrong_state", "try again when the camera sends"},
}

// Refusal gives the errors of cameras their answers, and leaves others alone.
func Refusal(err error) error {
	for _, r := range refusals {
		if errors.Is(err, r.is) {
			return &wire.Error{Status: r.status, Code: r.code, Message: err.Error(), Hint: r.hint}
		}
	}
	return err
}
