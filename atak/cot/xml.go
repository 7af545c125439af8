package cot

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	charset "outrider/offline/typed"
)

// ParseXML reads one event in its XML form, with or without an XML
// declaration.
func ParseXML(b []byte) (Event, error) {
	root, err := ParseElement(b)
	if err != nil {
		return Event{}, err
	}
	if root.Name != "event" {
		return Event{}, malformed("the outer element is not an event")
	}
	return eventOf(root)
}

// ParseElement reads one XML document as a tree, under the limits of an event.
func ParseElement(b []byte) (*Element, error) {
	if len(b) > MaxEvent {
		return nil, tooLarge(fmt.Sprintf("%d bytes, the limit is %d", len(b), MaxEvent))
	}
	p := parser{d: xml.NewDecoder(bytes.NewReader(b))}
	p.d.CharsetReader = charset.Charset
	for {
		t, err := p.d.RawToken()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, malformed("it is not XML (" + syntax(err) + ")")
		}
		if err := p.token(t); err != nil {
			return nil, err
		}
	}
	if p.root == nil || len(p.open) > 0 {
		return nil, malformed("an element is not closed")
	}
	return p.root, nil
}

// syntax describes a decoder's error without quoting the input.
func syntax(err error) string {
	var s *xml.SyntaxError
	if errors.As(err, &s) {
		return fmt.Sprintf("line %d", s.Line)
	}
	return "its encoding"
}

// A parser builds the tree.
type parser struct {
	d     *xml.Decoder
	root  *Element
	open  []*Element // from the root inwards
	count int        // elements, attributes and pieces of text so far
}

func (p *parser) token(t xml.Token) error {
	switch t := t.(type) {
	case xml.StartElement:
		return p.start(t)
	case xml.EndElement:
		return p.end(rawName(t.Name))
	case xml.CharData:
		p.count++
		if p.count > MaxElements { // comments and CDATA split text into many tokens
			return tooLarge(fmt.Sprintf("more than %d pieces", MaxElements))
		}
		if n := len(p.open); n > 0 {
			p.open[n-1].Text += string(t)
		} else if len(bytes.TrimSpace(t)) > 0 {
			return malformed("text stands outside of the event")
		}
	case xml.Directive:
		return malformed("document types and entities are not allowed")
	}
	return nil
}

func (p *parser) start(t xml.StartElement) error {
	p.count += 1 + len(t.Attr)
	switch {
	case p.count > MaxElements:
		return tooLarge(fmt.Sprintf("more than %d elements and attributes", MaxElements))
	case len(p.open) >= MaxDepth:
		return tooLarge(fmt.Sprintf("elements lie more than %d deep", MaxDepth))
	case p.root != nil && len(p.open) == 0:
		return malformed("more than one outer element")
	}
	e := Element{Name: rawName(t.Name)}
	for _, a := range t.Attr {
		e.Attrs = append(e.Attrs, Attr{rawName(a.Name), a.Value})
	}
	if len(p.open) == 0 {
		p.root = &e
		p.open = append(p.open, p.root)
		return nil
	}
	// Only the innermost open element gets new children, so the pointers to its ancestors stay valid.
	parent := p.open[len(p.open)-1]
	parent.Children = append(parent.Children, e)
	p.open = append(p.open, &parent.Children[len(parent.Children)-1])
	return nil
}

func (p *parser) end(name string) error {
	n := len(p.open)
	if n == 0 || p.open[n-1].Name != name {
		return malformed("an end tag closes nothing")
	}
	e := p.open[n-1]
	if strings.TrimSpace(e.Text) == "" {
		e.Text = "" // only indentation
	}
	p.open = p.open[:n-1]
	return nil
}

// rawName returns a name as it is written in the document. Namespace prefixes are not resolved.
func rawName(n xml.Name) string {
	if n.Space != "" {
		return n.Space + ":" + n.Local
	}
	return n.Local
}

// eventAttrs are the attributes for which Event has fields. Clients write releasableTo; the
// protobuf form and some servers write releaseableTo.
var eventAttrs = []string{"version", "uid", "type", "how", "time", "start", "stale", "access", "qos", "opex", "caveat", "releasableTo", "releaseableTo"}

// optional returns the event's optional attributes that are set.
func (e *Event) optional() []Attr {
	known := []Attr{{"access", e.Access}, {"qos", e.QOS}, {"opex", e.Opex}, {"caveat", e.Caveat}, {"releasableTo", e.ReleaseableTo}}
	return append(slices.DeleteFunc(known, func(a Attr) bool { return a.Value == "" }), e.More...)
}

// eventOf converts a parsed XML tree to an Event.
func eventOf(root *Element) (Event, error) {
	e := Event{
		UID: root.Attr("uid"), Type: root.Attr("type"), How: root.Attr("how"), Access: root.Attr("access"), QOS: root.Attr("qos"),
		Opex: root.Attr("opex"), Caveat: root.Attr("caveat"), ReleaseableTo: cmp.Or(root.Attr("releasableTo"), root.Attr("releaseableTo")),
	}
	for _, a := range root.Attrs {
		if !slices.Contains(eventAttrs, a.Name) {
			e.More = append(e.More, a)
		}
	}
	e.Time, e.Start, e.Stale = timesOf(root)
	point := root.Child("point")
	if point == nil {
		return Event{}, malformed("it has no point")
	}
	for name, v := range map[string]*float64{"lat": &e.Point.Lat, "lon": &e.Point.Lon} {
		n, err := strconv.ParseFloat(strings.TrimSpace(point.Attr(name)), 64)
		if err != nil {
			return Event{}, malformed("the " + name + " of its point is not a number")
		}
		*v = n
	}
	e.Point.HAE = metres(point.Attr("hae"))
	e.Point.CE = metres(point.Attr("ce"))
	e.Point.LE = metres(point.Attr("le"))
	if d := root.Child("detail"); d != nil {
		e.Detail = d.Children
	}
	return e, e.Check()
}

// metres parses a height or an error. As in ATAK, anything but a number means unknown.
func metres(s string) float64 {
	v, err := strconv.ParseFloat(strings.TrimSpace(s), 64)
	if err != nil || isNotFinite(v) {
		return Unknown
	}
	return v
}

// layouts are the forms of time that are in use. One without a zone is UTC.
var layouts = []string{time.RFC3339Nano, "2006-01-02T15:04:05.999999999Z0700", "2006-01-02T15:04:05.999999999"}

// parseTime returns the zero time if s is not a time.
func parseTime(s string) time.Time {
	for _, l := range layouts {
		if t, err := time.Parse(l, strings.TrimSpace(s)); err == nil {
			return t.UTC()
		}
	}
	return time.Time{}
}

// timesOf parses the event's times. An invalid one is replaced by another of the three, or by the
// current time, because ATAK never drops an event for its times.
func timesOf(root *Element) (at, start, stale time.Time) {
	at = parseTime(root.Attr("time"))
	start = parseTime(root.Attr("start"))
	stale = parseTime(root.Attr("stale"))
	known := cmp.Or(start, at, stale, time.Now().UTC())
	return cmp.Or(at, known), cmp.Or(start, known), cmp.Or(stale, known)
}

// Undated reports whether an event in XML has no valid time, so that ParseXML gives it the current one.
func Undated(b []byte) bool {
	root, err := ParseElement(b)
	return err == nil && cmp.Or(parseTime(root.Attr("time")), parseTime(root.Attr("start")), parseTime(root.Attr("stale"))).IsZero()
}

// timeLayout is how ATAK writes times.
const timeLayout = "2006-01-02T15:04:05.000Z"

// XML returns the event in its XML form, without a declaration.
func (e *Event) XML() []byte {
	root := E("event", "version", "2.0", "uid", e.UID, "type", e.Type, "how", e.How,
		"time", e.Time.UTC().Format(timeLayout), "start", e.Start.UTC().Format(timeLayout), "stale", e.Stale.UTC().Format(timeLayout))
	root.Attrs = append(root.Attrs, e.optional()...)
	point := E("point", "lat", number(e.Point.Lat), "lon", number(e.Point.Lon), "hae", number(e.Point.HAE), "ce", number(e.Point.CE), "le", number(e.Point.LE))
	root.Children = []Element{point, {Name: "detail", Children: e.Detail}}
	return root.appendXML(nil)
}

// number returns the shortest text that parses to exactly v. Unknown is written as ATAK writes it.
func number(v float64) string {
	if v == Unknown {
		return "9999999.0"
	}
	return strconv.FormatFloat(v, 'f', -1, 64)
}

func (e *Element) appendXML(b []byte) []byte {
	b = append(append(b, '<'), e.Name...)
	for _, a := range e.Attrs {
		b = append(append(append(b, ' '), a.Name...), `="`...)
		b = append(appendEscaped(b, a.Value), '"')
	}
	if e.Text == "" && len(e.Children) == 0 {
		return append(b, "/>"...)
	}
	b = appendEscaped(append(b, '>'), e.Text)
	for i := range e.Children {
		b = e.Children[i].appendXML(b)
	}
	return append(append(append(b, "</"...), e.Name...), '>')
}

func appendEscaped(b []byte, s string) []byte {
	if s == "" {
		return b
	}
	buf := bytes.NewBuffer(b)
	_ = xml.EscapeText(buf, []byte(s)) // writes to a Buffer do not fail
	return buf.Bytes()
}
