package wire

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"unicode/utf8"
)

func badRequest(format string, args ...any) *Error {
	return &Error{Status: http.StatusBadRequest, Code: "bad_request", Message: fmt.Sprintf(format, args...)}
}

// Parse decodes a request body into v as strictly as a node does: one JSON object in UTF-8, no
// unknown or duplicate fields, and nothing after it. Its errors are of type *Error.
func Parse(b []byte, v any) error {
	if !utf8.Valid(b) {
		return badRequest("the body is not UTF-8")
	}
	if err := checkStructure(b); err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return badRequest("the body is not what this endpoint takes: %v", jsonCause(err))
	}
	return nil
}

// jsonCause describes a decoding error without repeating the value, which may be a secret.
func jsonCause(err error) string {
	if t, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Sprintf("field %q has the wrong type", t.Field)
	}
	if _, ok := errors.AsType[*json.SyntaxError](err); ok {
		return "it is not JSON"
	}
	const unknown = "json: unknown field "
	if s := err.Error(); len(s) > len(unknown) && s[:len(unknown)] == unknown && len(s) < 100 {
		return "unknown field " + s[len(unknown):]
	}
	return "it does not fit"
}

// maxJSONDepth is the nesting limit. No valid request is deeper.
const maxJSONDepth = 8

// checkStructure checks that b is exactly one JSON object, within maxJSONDepth, and that no
// object in it has a duplicate field, which different parsers would resolve differently.
func checkStructure(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	t, err := d.Token()
	if err != nil || t != json.Delim('{') {
		return badRequest("the body must be one JSON object")
	}
	if err := walkObject(d, 1); err != nil {
		return err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return badRequest("there is something after the JSON object")
	}
	return nil
}

func walkObject(d *json.Decoder, depth int) error {
	seen := make(map[string]bool)
	for d.More() {
		t, err := d.Token()
		if err != nil {
			return badRequest("it is not JSON")
		}
		key, ok := t.(string)
		key = strings.ToLower(key) // as the decoder matches fields
		if !ok || seen[key] {
			return badRequest("a field appears twice in the body")
		}
		seen[key] = true
		if err := walkValue(d, depth); err != nil {
			return err
		}
	}
	return closeDelim(d)
}

func walkValue(d *json.Decoder, depth int) error {
	t, err := d.Token()
	if err != nil {
		return badRequest("it is not JSON")
	}
	delim, ok := t.(json.Delim)
	if !ok {
		return nil
	}
	if depth >= maxJSONDepth {
		return badRequest("the body is nested too deeply")
	}
	if delim == '{' {
		return walkObject(d, depth+1)
	}
	for d.More() {
		if err := walkValue(d, depth+1); err != nil {
			return err
		}
	}
	return closeDelim(d)
}

func closeDelim(d *json.Decoder) error {
	if _, err := d.Token(); err != nil {
		return badRequest("it is not JSON")
	}
	return nil
}
