// Package whip implements the HTTP endpoints for cameras: managing them, publishing video by
// WHIP (RFC 9725) and playing it by WHEP.
//
// Start with [Routes] and [CameraRoutes]. Package api mounts the routes, and API.md describes them.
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
	"outrider/node/internal/httpapi/httpd"
)

const sdpType = "application/sdp"

// Routes returns the WHIP and WHEP endpoints. They need no session: each checks the camera's
// token itself.
func Routes(c *cameras.Cameras) (t httpd.Table) {
	offer := func(as cameras.Right) httpd.Handler {
		return func(w http.ResponseWriter, r *httpd.Request) error { return connect(c, as, w, r) }
	}
	checkToken := func(as cameras.Right) httpd.Handler {
		return func(w http.ResponseWriter, r *httpd.Request) error {
			return finish(w, http.StatusNoContent, c.Admit(r.PathValue("name"), bearerToken(r), as))
		}
	}
	offerOptions := func(w http.ResponseWriter, _ *httpd.Request) error {
		w.Header().Set("Accept-Post", sdpType)
		return nil
	}
	session := func(w http.ResponseWriter, r *httpd.Request) error { return serveSession(c, w, r) }
	t.Handle("POST /v1/cameras/{name}/whip", httpd.Public, offer(cameras.Send)).Describe(httpd.Doc{
		Summary: "Publish by WHIP", Request: httpd.SDP, Response: httpd.SDP, Status: 201,
		Text: "A new publisher replaces the old one.",
	})
	t.Handle("GET /v1/cameras/{name}/whip", httpd.Public, checkToken(cameras.Send)).Describe(httpd.Doc{
		Summary: "Check a publishing token",
	})
	t.Handle("OPTIONS /v1/cameras/{name}/whip", httpd.Public, offerOptions).Describe(httpd.Doc{
		Summary: "CORS preflight", Status: 200,
	})
	t.Handle("POST /v1/cameras/{name}/whep", httpd.Public, offer(cameras.Watch)).Describe(httpd.Doc{
		Summary: "Play by WHEP", Request: httpd.SDP, Response: httpd.SDP, Status: 201,
		Text: "A viewer gets `wrong_state` while nobody publishes, and `too_many_calls` beyond 500. It is disconnected when the " +
			"publisher leaves.",
	})
	t.Handle("GET /v1/cameras/{name}/whep", httpd.Public, checkToken(cameras.Watch)).Describe(httpd.Doc{
		Summary: "Check a viewing token",
	})
	t.Handle("OPTIONS /v1/cameras/{name}/whep", httpd.Public, offerOptions).Describe(httpd.Doc{
		Summary: "CORS preflight", Status: 200,
	})
	t.Handle("GET /v1/cameras/{name}/sessions/{id}", httpd.Public, session).Describe(httpd.Doc{
		Summary: "Check a camera session",
	})
	t.Handle("PATCH /v1/cameras/{name}/sessions/{id}", httpd.Public, session).Describe(httpd.Doc{
		Summary: "Send ICE candidates", Request: httpd.MediaType("application/trickle-ice-sdpfrag"),
		Text: "Accepts trickled candidates. An ICE restart gets 422: send a new offer.",
	})
	t.Handle("DELETE /v1/cameras/{name}/sessions/{id}", httpd.Public, session).Describe(httpd.Doc{
		Summary: "End a camera session", Status: 200,
	})
	t.Handle("OPTIONS /v1/cameras/{name}/sessions/{id}", httpd.Public, func(http.ResponseWriter, *httpd.Request) error { return nil }).Describe(httpd.Doc{
		Summary: "CORS preflight", Status: 200,
	})
	return t
}

func bearerToken(r *httpd.Request) string {
	scheme, t, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(t)
}

// finish writes status if err is nil, and otherwise returns the API error for err.
func finish(w http.ResponseWriter, status int, err error) error {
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

// connect answers the SDP offer of a publisher or viewer, and returns the new session's URL in
// Location.
func connect(c *cameras.Cameras, as cameras.Right, w http.ResponseWriter, r *httpd.Request) error {
	name := r.PathValue("name")
	if err := c.Admit(name, bearerToken(r), as); err != nil { // authenticate before reading the body
		return finish(w, 0, err)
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
	id, answer, err := c.Connect(r.Context(), name, bearerToken(r), as, media.Offer{SDP: string(offer), Loopback: r.Local})
	if err != nil {
		return finish(w, 0, err)
	}
	at := fmt.Sprintf("/v1/cameras/%s/sessions/%x", name, id[:])
	if r.TLS != nil { // ffmpeg accepts only an absolute URL
		at = "https://" + r.Host + at
	} else {
		at = "http://" + r.Host + at
	}
	w.Header().Set("Location", at)
	w.Header().Set("Content-Type", sdpType)
	w.Header().Set("Content-Length", fmt.Sprint(len(answer.SDP)))
	w.WriteHeader(http.StatusCreated)
	_, _ = io.WriteString(w, answer.SDP) // the media session of a client that is gone times out
	return nil
}

// serveSession checks (GET), updates (PATCH) or ends (DELETE) a WHIP or WHEP session.
func serveSession(c *cameras.Cameras, w http.ResponseWriter, r *httpd.Request) error {
	var id rtc.Session // stays zero, which matches no session, if the id is malformed
	if b, err := hex.DecodeString(r.PathValue("id")); err == nil && len(b) == len(id) {
		id = rtc.Session(b)
	}
	err := c.Session(r.PathValue("name"), bearerToken(r), id, r.Method == http.MethodDelete)
	switch {
	case r.Method == http.MethodDelete:
		return finish(w, http.StatusOK, err)
	case r.Method != http.MethodPatch || err != nil:
	case strings.Trim(r.Header.Get("If-Match"), `"`) == "*":
		return &wire.Error{Status: http.StatusUnprocessableEntity, Code: "bad_request", Message: "ICE is not restarted", Hint: "send a new offer"}
	default:
		err = hasType(r, "application/trickle-ice-sdpfrag") // the candidates are ignored: the node learns them from ICE connectivity checks
	}
	return finish(w, http.StatusNoContent, err)
}

var errorResponses = []struct {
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

// Refusal converts an error of package cameras to its API error, and returns other errors unchanged.
func Refusal(err error) error {
	for _, r := range errorResponses {
		if errors.Is(err, r.is) {
			return &wire.Error{Status: r.status, Code: r.code, Message: err.Error(), Hint: r.hint}
		}
	}
	return err
}
