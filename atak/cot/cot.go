// Package cot reads and writes Cursor-on-Target (CoT) events, the messages that TAK clients
// exchange, in both wire formats: XML (TAK protocol version 0) and protobuf (version 1). Start with
// [Event], [ParseXML] and [ParseProto].
//
// Guarantees:
//
//   - Reading is bounded: an event has at most MaxEvent bytes, MaxElements elements and
//     MaxDepth levels; DTDs and custom entities are rejected, which prevents entity
//     expansion attacks.
//   - A returned event passes ATAK's own validation: uid, type and how are present, and
//     the coordinates are in range. A height or error that is not a number reads as
//     unknown, and an invalid time as now.
//   - Attributes and elements of the detail that the package does not know survive:
//     reading one form and writing another loses none of them.
//   - Whatever is written can be read back.
package cot

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// Limits of an event. ATAK states none, so these are Outrider's own. Attribute values of several
// hundred kilobytes occur in the field.
const (
	MaxEvent    = 1 << 20 // bytes, in either form
	MaxElements = 10_000
	MaxDepth    = 32
	MaxID       = 512 // bytes of uid, type, how and callsigns
)

// Unknown is the value of a point's height or error that is not known. The protobuf form and
// the version negotiation write 999999 instead, so every value of 999999 or more means unknown.
const (
	Unknown        = 9999999.0
	unknownFrom    = 999999.0
	unknownControl = 999999.0
)

// Errors that callers can test for.
var (
	// ErrMalformed means that the input is not a valid event.
	ErrMalformed = errors.New("malformed event")
	// ErrTooLarge means that an event exceeds a limit of this package.
	ErrTooLarge = errors.New("event too large")
)

// An Event is one CoT event: it says what the entity UID is, where it is, and until when that is valid.
type Event struct {
	UID, Type, How     string
	Time, Start, Stale time.Time
	Point              Point

	Access, QOS, Opex, Caveat, ReleaseableTo string

	More []Attr // other attributes of <event>; the protobuf form drops them

	Detail []Element // the children of <detail>
}

// A Point is a position on WGS 84: degrees and metres. HAE is the height above
// the ellipsoid, CE and LE are errors.
type Point struct{ Lat, Lon, HAE, CE, LE float64 }

// NoPoint is the point of an event that has no location.
var NoPoint = Point{HAE: Unknown, CE: Unknown, LE: Unknown}

// IsUnknown reports whether a height or an error is not known.
func IsUnknown(v float64) bool { return !(v < unknownFrom) }

// An Element is one XML element. Text is all its character data.
type Element struct {
	Name     string
	Attrs    []Attr
	Text     string
	Children []Element
}

// An Attr is one attribute.
type Attr struct{ Name, Value string }

// Attr returns an attribute's value, or "" if it is absent or e is nil.
func (e *Element) Attr(name string) string {
	if e == nil {
		return ""
	}
	for _, a := range e.Attrs {
		if a.Name == name {
			return a.Value
		}
	}
	return ""
}

// Set sets an attribute, and adds it if necessary.
func (e *Element) Set(name, value string) {
	for i := range e.Attrs {
		if e.Attrs[i].Name == name {
			e.Attrs[i].Value = value
			return
		}
	}
	e.Attrs = append(e.Attrs, Attr{name, value})
}

// Child returns the first child with the given name, or nil if there is none or e is nil.
func (e *Element) Child(name string) *Element {
	if e == nil {
		return nil
	}
	return find(e.Children, name)
}

// Find returns the first element with the given name in the event's detail, or nil.
func (e *Event) Find(name string) *Element { return find(e.Detail, name) }

func find(list []Element, name string) *Element {
	for i := range list {
		if list[i].Name == name {
			return &list[i]
		}
	}
	return nil
}

// E returns an element. attrs alternates names and values.
func E(name string, attrs ...string) Element {
	e := Element{Name: name}
	for i := 0; i+1 < len(attrs); i += 2 {
		e.Attrs = append(e.Attrs, Attr{attrs[i], attrs[i+1]})
	}
	return e
}

// With returns the element with the children appended.
func (e Element) With(children ...Element) Element {
	e.Children = append(e.Children, children...)
	return e
}

// Callsign returns the callsign of the event's <contact>, or "" if it has none.
func (e *Event) Callsign() string { return e.Find("contact").Attr("callsign") }

// Dests returns the callsigns and uids that an event is addressed to. An event without any
// address is for everybody. The last result is true if the event has another kind of address,
// such as a group or a mission.
func (e *Event) Dests() (callsigns, uids []string, other bool) {
	marti := e.Find("marti")
	if marti == nil {
		return nil, nil, false
	}
	for i := range marti.Children {
		d := &marti.Children[i]
		if d.Name != "dest" {
			continue
		}
		switch callsign, uid := d.Attr("callsign"), d.Attr("uid"); {
		case callsign != "":
			callsigns = append(callsigns, callsign)
		case uid != "":
			uids = append(uids, uid)
		default:
			other = true
		}
	}
	return callsigns, uids, other
}

// Channels returns the groups of the server that an event is addressed to.
func (e *Event) Channels() (names []string) {
	if marti := e.Find("marti"); marti != nil {
		for i := range marti.Children {
			if d := &marti.Children[i]; d.Name == "dest" && d.Attr("group") != "" {
				names = append(names, d.Attr("group"))
			}
		}
	}
	return names
}

// Span returns how long the event is valid. Unlike its absolute times, this does not depend on the
// sender's clock being right.
func (e *Event) Span() time.Duration { return max(0, e.Stale.Sub(e.Start)) }

// Check returns an error unless ATAK would accept the event and it is within this package's limits.
func (e *Event) Check() error {
	for _, f := range []struct{ name, value string }{{"uid", e.UID}, {"type", e.Type}, {"how", e.How}} {
		switch {
		case strings.TrimSpace(f.value) == "":
			return malformed("it has no " + f.name)
		case len(f.value) > MaxID:
			return tooLarge(fmt.Sprintf("its %s has %d bytes, the limit is %d", f.name, len(f.value), MaxID))
		}
	}
	switch {
	case e.Time.IsZero() || e.Start.IsZero() || e.Stale.IsZero():
		return malformed("it lacks one of time, start and stale")
	case !(math.Abs(e.Point.Lat) <= 90 && math.Abs(e.Point.Lon) <= 180):
		return malformed("its point is not on Earth")
	case isNotFinite(e.Point.HAE) || isNotFinite(e.Point.CE) || isNotFinite(e.Point.LE):
		return malformed("its point has no number")
	}
	for _, t := range []time.Time{e.Time, e.Start, e.Stale} {
		if t.Before(minTime) || t.After(maxTime) {
			return malformed("a time lies outside the years 1970 to 9999")
		}
	}
	return nil
}

func isNotFinite(v float64) bool { return math.IsNaN(v) || math.IsInf(v, 0) }

// The range of times that both forms can represent.
var minTime, maxTime = time.UnixMilli(0), time.UnixMilli(253_402_300_799_999)

func malformed(why string) error { return fmt.Errorf("cot: read: %s: %w", why, ErrMalformed) }
func tooLarge(why string) error  { return fmt.Errorf("cot: read: %s: %w", why, ErrTooLarge) }

// Shifted returns e with its times moved by d, which converts them to another clock.
func (e Event) Shifted(d time.Duration) Event {
	if d == 0 {
		return e
	}
	e.Time = e.Time.Add(d)
	e.Start = e.Start.Add(d)
	e.Stale = e.Stale.Add(d)
	if written, err := time.Parse(time.RFC3339, e.Find("remarks").Attr("time")); err == nil {
		e.Detail = slices.Clone(e.Detail)
		remarks := e.Find("remarks")
		remarks.Attrs = slices.Clone(remarks.Attrs)
		remarks.Set("time", written.Add(d).UTC().Format(timeLayout))
	}
	return e
}

// Redated converts e from its sender's clock to the local one, which is skew ahead. sent is when
// e was sent, by the local clock. A sender may pass on events that a third clock has dated, so
// e is shifted only if that brings its time closer to sent.
func (e Event) Redated(skew time.Duration, sent time.Time) Event {
	if e.Time.Add(skew).Sub(sent).Abs() < e.Time.Sub(sent).Abs() {
		return e.Shifted(skew)
	}
	return e
}
