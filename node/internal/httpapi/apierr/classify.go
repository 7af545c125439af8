package apierr

import (
	"errors"
	"net/http"
	"strconv"
	"time"

	"outrider/mesh/identity/kdf"
	"outrider/mesh/memory"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/warden"
	"outrider/offline/deeplink"
)

// A Hinted error has a hint that tells the user how to fix the problem.
type Hinted interface {
	error
	Hint() string
}

// Write sends err as the API's standard JSON error response.
func Write(w http.ResponseWriter, err error) {
	f := Classify(err)
	if f.RetryAfter > 0 {
		secs := int64((f.RetryAfter + time.Second - 1) / time.Second)
		w.Header().Set("Retry-After", strconv.FormatInt(secs, 10))
	}
	httpd.WriteJSON(w, f.Status, wire.Failed{Error: f})
}

// classes maps the services' errors to HTTP responses. The first match wins.
var classes = []struct {
	is     error
	status int
	code   string
	hint   string
}{
	{ErrAdminPassword, http.StatusUnauthorized, "bad_password", "it is the password that was chosen at outrider network create"},
	{warden.ErrSecondNeeded, http.StatusForbidden, "second_needed", "a script gives it in OUTRIDER_ADMIN_CODE"},
	{warden.ErrSecond, http.StatusForbidden, "bad_second", "wait for the app's next code; if this node's clock is wrong, give two in a row, or a backup code"},
	{warden.ErrPaperOnly, http.StatusForbidden, "paper_only", "unless that was you, somebody knows the admin password"},
	{warden.ErrTypePassword, http.StatusForbidden, "type_password", ""},
	{ErrNotAdmin, http.StatusForbidden, "not_admin", ""},
	{chat.ErrPassword, http.StatusUnauthorized, "bad_password", "check the name and the password; the password is case-sensitive"},
	{chat.ErrBusy, http.StatusServiceUnavailable, "busy", "try again in a few seconds"},
	{memory.ErrBusy, http.StatusServiceUnavailable, "busy", "try again when they have ended"},
	{kdf.ErrDamaged, http.StatusConflict, "keys_damaged", "a recovery sheet brings a user's keys back: outrider user restore; a backup of the node has them too: outrider restore"},
	{chat.ErrLocked, http.StatusUnauthorized, "locked", "log in again"},
	{chat.ErrAmbiguous, http.StatusConflict, "ambiguous", "`outrider user list` shows the ids of people, `outrider status` on the node those of its users"},
	{chat.ErrNotFound, http.StatusNotFound, "not_found", ""},
	{chat.ErrFull, http.StatusInsufficientStorage, "store_full", "free space on the node or raise its limit; nothing was sent"},
	{chat.ErrTooMany, http.StatusInsufficientStorage, "too_many_waiting", "recall messages that are no longer needed; nothing was sent"},
	{chat.ErrFileDamaged, http.StatusConflict, "file_damaged", "it is fetched again if another node has it: try again later, or ask for the file again; and check the disk"},
	{chat.ErrFileLost, http.StatusConflict, "file_lost", "the file has to be sent again"},
	{chat.ErrNotComplete, http.StatusConflict, "not_complete", "the rest arrives automatically; ask again later"},
	{chat.ErrGone, http.StatusGone, "gone", "the content was erased on this node"},
	{chat.ErrOtherKey, http.StatusConflict, "other_key", "compare the fingerprint that GET /v1/users gives now"},
	{chat.ErrRepeat, http.StatusConflict, "key_reused", "give each message an Idempotency-Key of its own; nothing was sent"},
	{chat.ErrReceiveOnly, http.StatusForbidden, "receive_only", "an archive user only receives; send as another user"},
	{chat.ErrRole, http.StatusForbidden, "not_allowed", ""},
	{chat.ErrRoomState, http.StatusConflict, "room_state", ""},
	{chat.ErrState, http.StatusConflict, "wrong_state", ""},
	{chat.ErrPolicy, http.StatusForbidden, "policy", "an admin can change it with: outrider policy set"},
	{ErrNoNetwork, http.StatusConflict, "no_network", "create one with: outrider network create NAME, or join one with: outrider join LINK"},
	{ErrNotMet, http.StatusServiceUnavailable, "busy", "run `outrider doctor` to find the cause, or sync by USB drive: outrider carry"},
	{ErrCode, http.StatusUnauthorized, "bad_code", "a setup code works once and for a short time: ask for a new one with `outrider user code NAME` on the node"},
	{ErrNewKey, http.StatusConflict, "new_key", "send new_key: true if the person agrees: contacts see that the key has changed, and messages from before stay encrypted"},
	{ErrWords, http.StatusUnauthorized, "bad_words", "check each of the 24 words and their order"},
	{deeplink.ErrWeakPassword, http.StatusBadRequest, "weak_password", ""}, // the error's text has the remedy
	{ErrNoFix, http.StatusConflict, "no_fix", "wait under open sky, or give the position by hand"},
	{ErrNoCore, http.StatusConflict, "no_core", "get this node's credentials from the core's operator, and install them with: outrider core use"},
	{ErrNoReceiver, http.StatusConflict, "no_receiver", "set position.source in the node's settings, or give the position by hand"},
	{ErrConflict, http.StatusConflict, "exists", ""},
	{ErrLoopback, http.StatusConflict, "loopback", "outrider user add NAME --address ADDRESS names one"},
	{deeplink.ErrDamaged, http.StatusBadRequest, "link_damaged", ""},
	{deeplink.ErrVersion, http.StatusBadRequest, "link_version", ""},
	{ErrLink, http.StatusUnprocessableEntity, "bad_link", ""},
	{ErrConfig, http.StatusUnprocessableEntity, "bad_config", "nothing was changed"},
	{chat.ErrKind, http.StatusBadRequest, "unknown_kind", ""},
	{chat.ErrInvalid, http.StatusBadRequest, "bad_request", ""},
}

// Classify returns the API response for an error. An unknown error becomes a 500 that hides the
// error's text.
func Classify(err error) *wire.Error {
	if f, ok := errors.AsType[*wire.Error](err); ok {
		return f
	}
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return httpd.Fail(http.StatusRequestEntityTooLarge, "too_large", "the body is larger than allowed", "GET /v1/status is not affected; see the limits in API.md")
	}
	f := httpd.Fail(http.StatusInternalServerError, "internal", "the node could not do this", "see the node's log: outrider logs")
	for _, c := range classes {
		if errors.Is(err, c.is) {
			f = httpd.Fail(c.status, c.code, Sentence(err), c.hint)
			break
		}
	}
	if r, ok := errors.AsType[*chat.RevokedError](err); ok {
		f = httpd.Fail(http.StatusForbidden, "revoked", Sentence(err), "ask an admin for new certificates")
		f.Since = wire.At(r.Since)
	}
	if r, ok := errors.AsType[*chat.ReplacedError](err); ok {
		f = httpd.Fail(http.StatusConflict, "board_replaced", Sentence(err), "")
		f.Since = wire.At(r.Since)
	}
	if p, ok := errors.AsType[*chat.PolicyError](err); ok {
		f.Group, f.Type = p.Group, string(p.Type)
	}
	if h, ok := errors.AsType[Hinted](err); ok && f.Status != http.StatusInternalServerError {
		f.Hint = h.Hint()
	}
	if f.Code == "busy" {
		f.RetryAfter = 3 * time.Second
	}
	return f
}
