package httpd

import (
	"bytes"
	"context"
	"errors"
	"io"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"time"
	"unicode/utf8"

	"outrider/mesh/identity"
	"outrider/mesh/memory"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

// MaxJSON is the size limit of a JSON body, in bytes.
const MaxJSON = 256 << 10

// smallJSON is what every connection may buffer outside the memory budget.
const smallJSON = 16 << 10

// Input reads the parameters of a request, strictly and within limits.
type Input interface {
	// Decode is [DecodeJSON]. With nil it accepts only an empty body or an empty object.
	Decode(into any) error
	// Query returns the query's fields, and refuses unknown and repeated ones.
	Query(known ...string) (map[string]string, error)
	// IdempotencyKey returns that header, or "". It is printable ASCII without spaces.
	IdempotencyKey() (string, error)
	// Hidden reports whether to leave a conversation out of lists and events: a client
	// that predates rooms would take their messages for private ones.
	Hidden(identity.Conversation) bool
	// WithoutDeadline suspends the connection's deadlines during slow work.
	WithoutDeadline(work func())
}

type input struct {
	w     http.ResponseWriter
	r     *http.Request
	pause time.Duration
}

func (in input) Decode(into any) error {
	if into == nil {
		if in.r.ContentLength == 0 {
			return nil
		}
		into = &struct{}{}
	}
	return DecodeJSON(in.r, into)
}

func (in input) Query(known ...string) (map[string]string, error) {
	values, err := url.ParseQuery(in.r.URL.RawQuery)
	if err != nil {
		return nil, BadRequest("the query is malformed")
	}
	out := make(map[string]string, len(known))
	for k, v := range values {
		switch {
		case !slices.Contains(known, k):
			return nil, BadRequest("the query has an unknown field; it takes %v", known)
		case len(v) != 1:
			return nil, BadRequest("query field %s appears twice", k)
		case !utf8.ValidString(v[0]):
			return nil, BadRequest("the query is malformed")
		}
		out[k] = v[0]
	}
	return out, nil
}

func (in input) IdempotencyKey() (string, error) {
	vs := in.r.Header.Values("Idempotency-Key")
	if len(vs) == 0 {
		return "", nil
	}
	ok := len(vs) == 1 && vs[0] != "" && len(vs[0]) <= chat.MaxOnce
	for i := 0; ok && i < len(vs[0]); i++ {
		ok = vs[0][i] > ' ' && vs[0][i] < 0x7f
	}
	if !ok {
		return "", BadRequest("Idempotency-Key must have 1 to %d printable ASCII characters", chat.MaxOnce)
	}
	return vs[0], nil
}

func (in input) Hidden(c identity.Conversation) bool {
	return c.Kind == chat.KindRoom && in.r.Header.Get(wire.RoomsHeader) != "1"
}

func (in input) WithoutDeadline(work func()) {
	rc := http.NewResponseController(in.w)
	_, _ = rc.SetReadDeadline(time.Time{}), rc.SetWriteDeadline(time.Time{})
	work()
	_ = rc.SetWriteDeadline(time.Now().Add(in.pause))
}

// DecodeJSON reads one JSON object into v: UTF-8, at most MaxJSON bytes, no
// unknown or doubled fields, nothing after it.
func DecodeJSON(r *http.Request, v any) error {
	if mt, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || mt != "application/json" {
		return Fail(http.StatusUnsupportedMediaType, "bad_content_type", "the body must be JSON", "send Content-Type: application/json")
	}
	body := http.MaxBytesReader(nil, r.Body, MaxJSON)
	b, err := io.ReadAll(io.LimitReader(body, smallJSON))
	if err != nil {
		return BodyError(err)
	}
	if len(b) == smallJSON {
		release, err := memory.Hold(r.Context(), 3*MaxJSON)
		if err != nil {
			return err
		}
		context.AfterFunc(r.Context(), release) // v lives as long as the request
		if b, err = io.ReadAll(io.MultiReader(bytes.NewReader(b), body)); err != nil {
			return BodyError(err)
		}
		defer memory.Job(64 * int64(len(b)))() // "{}," becomes a whole struct
	}
	return wire.Parse(b, v)
}

// BodyError returns the response for a body that could not be read.
func BodyError(err error) error {
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return err
	}
	if isTimeout(err) {
		return Fail(http.StatusRequestTimeout, "too_slow", "the body came too slowly", "send it again on a better connection")
	}
	return BadRequest("the body ended early")
}

func isTimeout(err error) bool {
	t, ok := errors.AsType[interface {
		error
		Timeout() bool
	}](err)
	return ok && t.Timeout()
}
