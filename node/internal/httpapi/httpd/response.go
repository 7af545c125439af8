package httpd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"

	"outrider/mesh/memory"
	"outrider/node/api/listen"
	"outrider/node/api/squeeze"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

// JSON makes a handler of a function that returns the response. A nil response is 204.
func JSON(f func(*Request) (any, error)) Handler {
	return func(w http.ResponseWriter, r *Request) error {
		v, err := f(r)
		return Respond(w, v, err)
	}
}

// Compressed is [JSON] with [WriteCompressed].
func Compressed(f func(*Request) (any, error)) Handler {
	return func(w http.ResponseWriter, r *Request) error {
		v, err := f(r)
		if err != nil || v == nil {
			return Respond(w, nil, err)
		}
		WriteCompressed(w, r, v)
		return nil
	}
}

// Respond returns err if there is one. Otherwise it writes v with 200, or 204 for nil.
func Respond(w http.ResponseWriter, v any, err error) error {
	switch {
	case err != nil:
	case v == nil:
		WriteJSON(w, http.StatusNoContent, nil)
	default:
		WriteJSON(w, http.StatusOK, v)
	}
	return err
}

// A ValueWriter is a ResponseWriter that takes JSON responses before they are encoded.
type ValueWriter interface{ WriteValue(v any) }

// WriteJSON writes a response, without a body if v is nil.
func WriteJSON(w http.ResponseWriter, status int, v any) {
	if values, ok := w.(ValueWriter); ok {
		values.WriteValue(v)
	} else if v == nil {
		w.WriteHeader(status)
	} else if status != http.StatusOK || !streamed(w, v) {
		writeBody(w, status, append(Encode(v), '\n'))
	}
}

// WriteCompressed is WriteJSON for lists of messages and conversations, which are
// compressed for clients that accept it.
func WriteCompressed(w http.ResponseWriter, r *Request, v any) {
	if values, ok := w.(ValueWriter); ok {
		values.WriteValue(v)
		return
	}
	if streamed(w, v) {
		return
	}
	b := append(Encode(v), '\n')
	w.Header().Add("Vary", "Accept-Encoding")
	if len(b) > 1024 && len(b) < 1<<20 && !listen.From(r.Request).Operator && squeeze.Accepted(r.Header.Get("Accept-Encoding")) {
		release := memory.Job(8 * int64(len(b)))
		short := squeeze.JSON(b)
		release()
		if len(short) < len(b) {
			w.Header().Set("Content-Encoding", "gzip")
			b = short
		}
	}
	writeBody(w, http.StatusOK, b)
}

// Encode marshals one of the API's own types, which cannot fail.
func Encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("httpd: encode: %v", err))
	}
	return b
}

func writeBody(w http.ResponseWriter, status int, b []byte) {
	h := w.Header()
	h.Set("Content-Type", "application/json; charset=utf-8")
	h.Set("Content-Length", strconv.Itoa(len(b)))
	w.WriteHeader(status)
	_, _ = w.Write(b) // a client that is gone needs no answer
}

// Fail returns an error response. API.md lists the codes.
func Fail(status int, code, message, hint string) *wire.Error {
	return &wire.Error{Status: status, Code: code, Message: message, Hint: hint}
}

// BadRequest returns the response for invalid input.
func BadRequest(format string, args ...any) *wire.Error {
	return Fail(http.StatusBadRequest, "bad_request", fmt.Sprintf(format, args...), "")
}

// Posted makes a handler of a function from a JSON body to a JSON response.
func Posted[In, Out any](call func(context.Context, In) (Out, error)) Handler {
	return func(w http.ResponseWriter, r *Request) error {
		var in In
		if err := r.Decode(&in); err != nil {
			return err
		}
		out, err := call(r.Context(), in)
		if err == nil {
			WriteJSON(w, http.StatusOK, out)
		}
		return err
	}
}

// OrEmpty makes a nil list encode as [].
func OrEmpty(l []string) []string {
	if l == nil {
		return []string{}
	}
	return l
}

// Created responds with a message that was just sent, unless there is an error.
func Created(w http.ResponseWriter, r *Request, m chat.Message, err error) error {
	if err != nil {
		return err
	}
	w.Header().Set("Location", "/v1/messages/"+m.ID.String())
	WriteJSON(w, http.StatusCreated, r.Session.MessageView(m))
	return nil
}
