// Package wire defines the request and response types of a node's HTTP API, and a client for
// it. Start with [NewClient]. Package api, the outrider command and the test tools share these
// types. ../API.md is the reference.
//
// The names, order and omission of fields are part of the API. A new field must be omitted
// while it is empty, because a node of an earlier version refuses requests with fields that it
// does not know. In field names, a final S means seconds, and In is a conversation as KIND:ID.
package wire

import "time"

// stampForm is RFC 3339 in UTC with milliseconds.
const stampForm = "2006-01-02T15:04:05.000Z"

// A Time is written with milliseconds, in UTC. It reads every RFC 3339 time, and
// null as the zero time.
type Time struct{ time.Time }

// At returns t as a Time.
func At(t time.Time) Time { return Time{t} }

// String returns the time in the API's format.
func (t Time) String() string { return t.UTC().Format(stampForm) }

// MarshalJSON implements json.Marshaler.
func (t Time) MarshalJSON() ([]byte, error) { return []byte(`"` + t.String() + `"`), nil }

// A TimeOrNull is like Time, but the zero time is written as null.
type TimeOrNull struct{ time.Time }

// AtOrNull returns t as a TimeOrNull.
func AtOrNull(t time.Time) TimeOrNull { return TimeOrNull{t} }

// MarshalJSON implements json.Marshaler.
func (t TimeOrNull) MarshalJSON() ([]byte, error) {
	if t.IsZero() {
		return []byte("null"), nil
	}
	return At(t.Time).MarshalJSON()
}
