package api

import (
	"errors"
	"io"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"unicode/utf8"

	"outrider/node/api/listen"
	"outrider/node/api/squeeze"
	"outrider/node/api/wire"
)

// writeJSON answers with v. Encoding our own types does not fail.
func writeJSON(w http.ResponseWriter, status int, v any) {
	writeBody(w, status, append(encode(v), '\n'))
}

// writeSqueezed is writeJSON for lists of messages and conversations, which go compressed to who asks for that.
func writeSqueezed(w http.ResponseWriter, r *http.Request, v any) {
	b := append(encode(v), '\n')
	w.Header().Add("Vary", "Accept-Encoding")
	if len(b) > 1024 && !listen.From(r).Operator && squeeze.Accepted(r.Header.Get("Accept-Encoding")) {
		if short := squeeze.JSON(b); len(short) < len(b) {
			w.Header().Set("Content-Encoding", "gzip")
			b = short
		}
	}
	writeBody(w, http.StatusOK, b)
}

func writeBody(w http.ResponseWriter, status int, b []byte) {
	h := w.Header()
	h.Set("Content-Type", "application/json; charset=utf-8")
	h.Set("Content-Length", strconv.Itoa(len(b)))
	w.WriteHeader(status)
	_, _ = w.Write(b) // a client that is gone needs no answer
}

// decodeJSON reads one JSON object into v: UTF-8, at most MaxJSON bytes, no
// unknown or doubled fields, nothing after it.
func decodeJSON(r *http.Request, v any) error {
	if mt, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || mt != "application/json" {
		return fail(http.StatusUnsupportedMediaType, "bad_content_type", "the body must be JSON", "send Content-Type: application/json")
	}
	b, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, MaxJSON))
	if err != nil {
		return bodyError(err)
	}
	return wire.Parse(b, v)
}

func bodyError(err error) error {
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return err
	}
	if isTimeout(err) {
		return fail(http.StatusRequestTimeout, "too_slow", "the body came too slowly", "send it again on a better connection")
	}
	return badRequest("the body ended early")
}

func isTimeout(err error) bool {
	t, ok := errors.AsType[interface {
		error
		Timeout() bool
	}](err)
	return ok && t.Timeout()
}

// emptyBody refuses a body where a call takes none; an empty JSON object is
// taken for none.
func emptyBody(r *http.Request) error {
	if r.ContentLength == 0 {
		return nil
	}
	var none struct{}
	return decodeJSON(r, &none)
}

// queryOf reads the query; a field that is unknown or stands twice is an
// error, as in bodies.
func queryOf(r *http.Request, known ...string) (map[string]string, error) {
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, badRequest("the query is malformed")
	}
	out := make(map[string]string, len(known))
	for k, v := range values {
		switch {
		case !slices.Contains(known, k):
			return nil, badRequest("the query has an unknown field; it takes %v", known)
		case len(v) != 1:
			return nil, badRequest("query field %s appears twice", k)
		case !utf8.ValidString(v[0]):
			return nil, badRequest("the query is malformed")
		}
		out[k] = v[0]
	}
	return out, nil
}
