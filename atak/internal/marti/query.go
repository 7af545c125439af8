// Package marti describes the part of TAK Server's HTTP API that the bridge serves, and parses its
// requests. [Calls] says what happens to each parameter that TAK Server knows. [Check] enforces
// that table before a handler runs, and the handbook's list of calls is generated from it.
package marti

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// MaxBody limits the bytes of a request body that is not a file.
const MaxBody = 64 << 10

// Invalid is the error for a request that cannot be applied. Its HTTP status is 400.
type Invalid string

func (e Invalid) Error() string { return string(e) }

func invalid(format string, args ...any) error { return Invalid(fmt.Sprintf(format, args...)) }

// A Query holds a request's parameters under lower-case names, because clients capitalise them
// differently. Its methods return zero for a malformed value, so call [Check] first.
type Query map[string][]string

// ParseQuery parses a URL's query or a form. Unlike net/url it drops no parameter, since a dropped
// group would widen the audience. A semicolon is text, as on TAK Server, and so is a value with an
// invalid escape.
func ParseQuery(raw string) Query {
	q := Query{}
	for pair := range strings.SplitSeq(raw, "&") {
		name, value, _ := strings.Cut(pair, "=")
		name = strings.ToLower(unescape(name))
		q[name] = append(q[name], unescape(value))
	}
	return q
}

func unescape(s string) string {
	if plain, err := url.QueryUnescape(s); err == nil {
		return plain
	}
	return s
}

// QueryOf returns the parameters in a request's URL.
func QueryOf(r *http.Request) Query { return ParseQuery(r.URL.RawQuery) }

// All returns a parameter's values as they were sent, or nil if it is absent.
func (q Query) All(name string) []string { return q[strings.ToLower(name)] }

// Set replaces a parameter's values.
func (q Query) Set(name string, values ...string) { q[strings.ToLower(name)] = values }

// Values returns the values that are not empty, of a parameter that may have several names.
func (q Query) Values(names ...string) (values []string) {
	for _, name := range names {
		values = append(values, q.All(name)...)
	}
	return slices.DeleteFunc(values, func(v string) bool { return v == "" })
}

// Get returns the first of Values, or "".
func (q Query) Get(names ...string) string { return append(q.Values(names...), "")[0] }

// List is like Values, and also splits the values at commas.
func (q Query) List(names ...string) (list []string) {
	for item := range strings.SplitSeq(strings.Join(q.Values(names...), ","), ",") {
		if trimmed := strings.TrimSpace(item); trimmed != "" {
			list = append(list, trimmed)
		}
	}
	return list
}

// Groups returns the groups that a request names. Every call accepts both of TAK Server's names
// for this parameter.
func (q Query) Groups() []string { return q.Values("group", "groups") }

// booleans are the spellings that TAK Server accepts.
var booleans = map[string]bool{"true": true, "on": true, "yes": true, "1": true, "false": false, "off": false, "no": false, "0": false}

// Bool returns a boolean parameter, or fallback if it is absent.
func (q Query) Bool(name string, fallback bool) bool {
	if value, ok := booleans[strings.ToLower(q.Get(name))]; ok {
		return value
	}
	return fallback
}

// Int returns an integer parameter.
func (q Query) Int(name string) int64 {
	n, _ := strconv.ParseInt(q.Get(name), 10, 64)
	return n
}

// Float returns a decimal parameter.
func (q Query) Float(name string) float64 {
	x, _ := strconv.ParseFloat(q.Get(name), 64)
	return x
}

// Check refuses a request that has a parameter which its call does not support, or a malformed
// value. pattern is that of the call in [Calls].
func Check(pattern string, q Query) error {
	call, ok := Find(pattern)
	if !ok {
		return nil
	}
	for name := range strings.FieldsSeq(call.Refused) {
		if q.Get(name) != "" {
			return invalid("this node does not support the parameter %s: send the request without it", name)
		}
	}
	for param := range strings.FieldsSeq(call.Applied) {
		name, kind, typed := strings.Cut(param, "=")
		values := slices.Compact(q.Values(name))
		if !typed || len(values) == 0 {
			continue
		}
		if want, ok := checkValue(kind, values[0]); !ok || len(values) > 1 {
			return invalid("the parameter %s takes one value: %s", name, want)
		}
	}
	return nil
}

// checkValue reports whether a value is of a kind, and describes that kind.
func checkValue(kind, value string) (want string, ok bool) {
	switch kind {
	case "text":
		return "a text", true
	case "bool":
		_, ok := booleans[strings.ToLower(value)]
		return "true or false", ok
	case "int":
		_, err := strconv.ParseInt(value, 10, 64)
		return "an integer", err == nil
	case "float":
		x, err := strconv.ParseFloat(value, 64)
		return "a number", err == nil && !math.IsNaN(x) && !math.IsInf(x, 0)
	}
	choices := strings.Split(kind, "|")
	return strings.Join(choices, " or "), slices.Contains(choices, strings.ToLower(value))
}

// ReadBody reads a body of at most MaxBody bytes.
func ReadBody(r io.Reader) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, MaxBody+1))
	if err != nil || len(b) > MaxBody {
		return nil, invalid("the body is incomplete, or has more than %d bytes", MaxBody)
	}
	return b, nil
}

// ReadJSON decodes a body of at most MaxBody bytes.
func ReadJSON(r io.Reader, into any) error {
	b, err := ReadBody(r)
	if err == nil && json.Unmarshal(b, into) != nil {
		return Invalid("the body is not valid JSON for this endpoint")
	}
	return err
}

// AddForm adds the parameters of a form.
func (q Query) AddForm(body []byte) {
	for name, values := range ParseQuery(string(body)) {
		q[name] = append(q[name], values...)
	}
}

// Page applies the parameters "limit" and "page", which counts from 0.
func Page[T any](q Query, rows []T) []T {
	total := int64(len(rows))
	limit := min(q.Int("limit"), total)
	if limit <= 0 {
		return rows
	}
	start := min(min(max(q.Int("page"), 0), total)*limit, total)
	return rows[start:min(start+limit, total)]
}

// Envelope wraps data as most responses do. node is the server's id.
func Envelope(node, kind string, data any) map[string]any {
	return map[string]any{"version": "3", "type": kind, "data": data, "nodeId": node}
}

// Time formats a time for a response.
func Time(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }
