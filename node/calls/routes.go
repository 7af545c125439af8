package calls

import (
	"context"
	"encoding/base64"
	"errors"
	"net/http"
	"time"

	"outrider/media"
	"outrider/media/conference"
	"outrider/mesh/identity"
	"outrider/node/api/talk"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// Service holds the operations on one-to-one calls. While calls are disabled, every method returns
// an error that wraps ErrCallsOff.
type Service interface {
	// Start calls one person. It takes the commitment to the caller's key, and the caller's random
	// input to the key derivation, which older clients leave empty.
	Start(ctx context.Context, user identity.UserID, in identity.Conversation, id media.CallID, commit, random []byte) (Call, error)
	// Answer accepts a ringing call, with the callee's key and random bytes.
	Answer(ctx context.Context, user identity.UserID, id media.CallID, key, random []byte) (Call, error)
	// Reveal sends the caller's key after the call was answered.
	Reveal(ctx context.Context, user identity.UserID, id media.CallID, key []byte) (Call, error)
	// End declines, cancels or hangs up a call.
	End(ctx context.Context, user identity.UserID, id media.CallID, reason media.Reason) (Call, error)
	// Media answers a client's offer.
	Media(ctx context.Context, user identity.UserID, id media.CallID, o media.Offer) (media.Answer, error)
	// Of lists a user's calls.
	Of(user identity.UserID) ([]Call, error)
}

// A Call is a call with the name of the other participant.
type Call struct {
	media.Call
	With chat.Person
}

// Errors of a Service.
var (
	// ErrCallsOff means that the settings disable calls.
	ErrCallsOff = errors.New("api: calls are off on this node")
	// ErrElsewhere means that the callee is on another node, whose version does not support calls
	// between nodes.
	ErrElsewhere = errors.New("api: that person's node takes no calls from other nodes, and no conferences")
)

// callClasses maps the errors of calls to HTTP responses. Package apierr maps the others.
var callClasses = []struct {
	is     error
	status int
	code   string
	hint   string
}{
	{ErrCallsOff, http.StatusConflict, "calls_off", "run `outrider config set calls.enabled true` and restart the node"},
	{ErrElsewhere, http.StatusConflict, "elsewhere", "write a message or send a voice note; their node needs an update"},
	{media.ErrNotFound, http.StatusNotFound, "not_found", ""},
	{media.ErrState, http.StatusConflict, "wrong_state", ""},
	{media.ErrBusy, http.StatusConflict, "in_call", "end that call first"},
	{media.ErrFull, http.StatusServiceUnavailable, "too_many_calls", "try again when another call is over"},
	{media.ErrPort, http.StatusServiceUnavailable, "calls_port", "the operator can see with `outrider doctor` who has the port, or change calls.listen"},
	{media.ErrOnePerson, http.StatusConflict, "one_person", "start a conference"},
	{media.ErrNoLink, http.StatusConflict, "no_link", "send a voice note"},
	{errNoAirtime, http.StatusConflict, "no_airtime", "use push-to-talk or send a voice note"},
	{conference.ErrFull, http.StatusConflict, "conference_full", "try again when somebody has left"},
	{conference.ErrModerator, http.StatusForbidden, "not_moderator", ""},
	{conference.ErrOutside, http.StatusForbidden, "not_invited", ""},
	{media.ErrInvalid, http.StatusBadRequest, "bad_request", ""},
}

// HTTPError returns the response for an error of calls, conferences or cameras. Others pass unchanged.
func HTTPError(err error) error {
	for _, c := range callClasses {
		if errors.Is(err, c.is) {
			return httpd.Fail(c.status, c.code, err.Error(), c.hint)
		}
	}
	return err
}

// Routes returns the routes for calls between two users.
func Routes(c Service) (t httpd.Table) {
	r := callRoutes{c}
	t.Handle("GET /v1/calls", httpd.Users, r.list).Describe(httpd.Doc{
		Summary: "List your calls", Response: wire.Calls{},
		Text: "Returns the user's `calls` that are not over.",
	})
	t.Handle("POST /v1/calls", httpd.Active, r.start, httpd.Audio).Describe(httpd.Doc{
		Summary: "Call a user", Request: wire.NewCall{}, Response: wire.Call{}, Status: 201,
		Text: "Takes `to`, `id`, `commit` and `random`. The caller chooses `id`, 16 random bytes in base32. `commit` is " +
			"`SHA-256(\"outrider/v1/call-commit\\0\" ‖ id ‖ key)` in base64url without padding. `random` is 32 random bytes that " +
			"both ends mix into the keys. A client that sends none gets none, and neither end mixes any in. The errors are " +
			"`409` with `no_link`, `no_airtime`, `elsewhere`, `in_call`, `one_person` (`in` names a group) or `wrong_state` (the callee's " +
			"keys are not here yet).",
	})
	t.Handle("POST /v1/calls/{id}/answer", httpd.Active, r.answer, httpd.PerItem("audio")).Describe(httpd.Doc{
		Summary: "Answer a call", Request: wire.CallAnswer{}, Response: wire.Call{},
		Text: "For the callee, while the call rings. Takes `key` (an uncompressed point of 65 bytes, in base64url) and " +
			"`random`. The first of the user's windows to answer wins, and the others get `409 wrong_state`.",
	})
	t.Handle("POST /v1/calls/{id}/key", httpd.Active, r.reveal, httpd.PerItem("audio")).Describe(httpd.Doc{
		Summary: "Reveal the caller's key", Request: wire.CallKey{}, Response: wire.Call{},
		Text: "For the caller, once it has the callee's key. `key` is an uncompressed point of 65 bytes, in base64url. The " +
			"callee compares it with the commitment, and ends the call with the reason `keys` if they differ. The callee " +
			"keeps the commitment and random bytes that it had when the call rang, and accepts no later ones.",
	})
	t.Handle("POST /v1/calls/{id}/media", httpd.Active, r.media, httpd.PerItem("audio"), httpd.PerItem("video"), httpd.PerItem("tcp-only")).Describe(httpd.Doc{
		Summary: "Connect a call's media", Request: wire.MediaOffer{}, Response: wire.MediaAnswer{},
		Text: "For an accepted call. `sdp` is a WebRTC offer with two audio sections, one sendonly and one recvonly, sent " +
			"without waiting for candidates. `transport` is `tcp` or absent. The response's `sdp` is the node's ICE-lite " +
			"answer with all its candidates.\n\n" +
			"A repeated request replaces the connection, and the frame counters continue. After a connection breaks, the node " +
			"notices within 10 s, and the client then has 20 s to send the next offer. All frames must have the same length, " +
			"or their lengths reveal the speech to the node. The web app uses Opus at a constant rate, and pads packets to 80 " +
			"bytes before it encrypts them.",
	})
	t.Handle("POST /v1/calls/{id}/end", httpd.Users, r.end).Describe(httpd.Doc{
		Summary: "End a call", Request: wire.CallEnd{}, Response: wire.Call{},
		Text: "Takes `{}`, or the `reason` `lost` or `keys`. A ringing call counts as declined if the callee ends it, and as " +
			"cancelled if the caller does. The caller's node then adds a message of type `call` to the conversation.",
	})
	return t
}

type callRoutes struct{ calls Service }

var keyText = base64.RawURLEncoding

// View returns a call as the API shows it.
func View(c Call) wire.Call {
	v := wire.Call{
		ID: c.ID.String(), With: talk.Person(c.With), Outgoing: c.Outgoing, State: string(c.State), Reason: c.Reason.String(),
		Began: wire.At(c.Began), Accepted: wire.At(c.Accepted), Flowing: c.Flowing, Away: c.Away, PeerKey: keyText.EncodeToString(c.PeerKey),
		PeerRandom: keyText.EncodeToString(c.PeerRandom),
	}
	if !c.Outgoing {
		v.Commit = keyText.EncodeToString(c.Commit)
	}
	if c.State.Over() && !c.Accepted.IsZero() {
		d := int64(c.Duration() / time.Second)
		v.DurationS = &d
	}
	return v
}

// list is GET /v1/calls.
func (c callRoutes) list(w http.ResponseWriter, r *httpd.Request) error {
	list, err := c.calls.Of(r.User)
	if err != nil {
		return HTTPError(err)
	}
	out := wire.Calls{Calls: make([]wire.Call, len(list))}
	for i, c := range list {
		out.Calls[i] = View(c)
	}
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}

// start is POST /v1/calls.
func (c callRoutes) start(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.NewCall
	if err := r.Decode(&in); err != nil {
		return err
	}
	to, err := callee(r, r.Session, in)
	if err != nil {
		return err
	}
	id, err := media.ParseCallID(in.ID)
	if err != nil {
		return HTTPError(err)
	}
	commit, err := keyText.DecodeString(in.Commit)
	random, err2 := keyText.DecodeString(in.Random)
	if err != nil || err2 != nil {
		return httpd.BadRequest("commit and random must be base64url without padding")
	}
	call, err := c.calls.Start(r.Context(), r.User, to, id, commit, random)
	return answerCall(w, http.StatusCreated, call, err)
}

// callee returns the conversation to call. A name that matches no user yields "not found", as in
// every release.
func callee(r *httpd.Request, u httpd.User, in wire.NewCall) (identity.Conversation, error) {
	if in.In != "" {
		return r.Conversation(in.To, in.In)
	}
	user, err := u.Resolve(r.Context(), in.To)
	return identity.With(user), err
}

func answerCall(w http.ResponseWriter, status int, c Call, err error) error {
	if err != nil {
		return HTTPError(err)
	}
	httpd.WriteJSON(w, status, View(c))
	return nil
}

// answer is POST /v1/calls/{id}/answer.
func (c callRoutes) answer(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.CallAnswer
	id, err := parseCallRequest(r, &in)
	if err != nil {
		return err
	}
	key, err := keyText.DecodeString(in.Key)
	random, err2 := keyText.DecodeString(in.Random)
	if err != nil || err2 != nil {
		return httpd.BadRequest("key and random must be base64url without padding")
	}
	call, err := c.calls.Answer(r.Context(), r.User, id, key, random)
	return answerCall(w, http.StatusOK, call, err)
}

// reveal is POST /v1/calls/{id}/key.
func (c callRoutes) reveal(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.CallKey
	id, err := parseCallRequest(r, &in)
	if err != nil {
		return err
	}
	key, err := keyText.DecodeString(in.Key)
	if err != nil {
		return httpd.BadRequest("key must be base64url without padding")
	}
	call, err := c.calls.Reveal(r.Context(), r.User, id, key)
	return answerCall(w, http.StatusOK, call, err)
}

// parseCallRequest decodes the request's body and returns the call ID in its path.
func parseCallRequest(r *httpd.Request, body any) (media.CallID, error) {
	if err := r.Decode(body); err != nil {
		return media.CallID{}, err
	}
	id, err := media.ParseCallID(r.PathValue("id"))
	return id, HTTPError(err)
}

// media is POST /v1/calls/{id}/media.
func (c callRoutes) media(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.MediaOffer
	id, err := parseCallRequest(r, &in)
	if err != nil {
		return err
	}
	if in.Transport != "" && in.Transport != "tcp" {
		return httpd.BadRequest(`transport must be left out, or "tcp"`)
	}
	offer := media.Offer{SDP: in.SDP, TCPOnly: in.Transport == "tcp", Loopback: r.Local}
	if err := offer.Check(); err != nil {
		return HTTPError(err)
	}
	answer, err := c.calls.Media(r.Context(), r.User, id, offer)
	if err != nil {
		return HTTPError(err)
	}
	httpd.WriteJSON(w, http.StatusOK, wire.MediaAnswer{SDP: answer.SDP})
	return nil
}

// endReasons are the reasons that a client may give for ending a call.
var endReasons = map[string]media.Reason{"": media.ReasonHangup, "lost": media.ReasonLost, "keys": media.ReasonKeys}

// end is POST /v1/calls/{id}/end.
func (c callRoutes) end(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.CallEnd
	id, err := parseCallRequest(r, &in)
	if err != nil {
		return err
	}
	reason, ok := endReasons[in.Reason]
	if !ok {
		return httpd.BadRequest(`reason must be left out, "lost" or "keys"`)
	}
	call, err := c.calls.End(r.Context(), r.User, id, reason)
	return answerCall(w, http.StatusOK, call, err)
}
