package cot

import (
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The compact form is Outrider's own encoding of an event for slow links. It keeps the XML tree,
// but uses one byte for a well-known word, and binary for numbers, times and ids. A value gets a
// short form only if that decodes to exactly the same text. The layout is in
// mesh/envelope/ENVELOPE.md, section 15.
const compactVersion = 1

// The first byte of a value selects its form. A byte below asText is an index into the
// dictionary "words".
const (
	asText          = 0xf0 + iota // length, bytes
	asBackReference               // index of an earlier value
	asUUID                        // 16 bytes, written in lower case
	asUpperUUID                   // 16 bytes, written in upper case
	asHex                         // length, bytes
	asTime                        // ms from the event's time
	asPrefixed                    // index of a word, then the rest as a value
	asNumbers                     // +0, +1 or +2 for 1 to 3 comma-separated numbers, each as its count of decimal places and its digits
)

// Compact returns the event in the compact form. It omits the uid, which the caller stores as the
// event's key. Times are kept to the millisecond.
func (e *Event) Compact() []byte {
	at, start := e.Time.UnixMilli(), e.Start.UnixMilli()
	w := compactEncoder{b: []byte{compactVersion}, at: at, before: map[string]int{e.UID: 0}}
	w.b = binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(w.b, at), start-at), e.Stale.UnixMilli()-start)
	for _, s := range []string{e.Type, e.How, number(e.Point.Lat), number(e.Point.Lon), number(e.Point.HAE), number(e.Point.CE), number(e.Point.LE)} {
		w.value(s)
	}
	w.elementBody(&Element{Attrs: e.optional(), Children: e.Detail})
	return w.b
}

type compactEncoder struct {
	b      []byte
	at     int64          // the event's time in Unix ms, to which other times are relative
	before map[string]int // index of each value written so far, for back references
}

func (w *compactEncoder) count(n int) { w.b = binary.AppendUvarint(w.b, uint64(n)) }

// elementBody writes an element's attributes, text and children.
func (w *compactEncoder) elementBody(e *Element) {
	w.count(len(e.Attrs)<<2 | min(len(e.Text), 1)<<1 | min(len(e.Children), 1))
	for _, a := range e.Attrs {
		w.value(a.Name)
		w.value(a.Value)
	}
	if e.Text != "" {
		w.value(e.Text)
	}
	if len(e.Children) > 0 {
		w.count(len(e.Children))
	}
	for i := range e.Children {
		w.value(e.Children[i].Name)
		w.elementBody(&e.Children[i])
	}
}

func (w *compactEncoder) value(s string) {
	if n, ok := wordNumbers[s]; ok {
		w.b = append(w.b, n)
		return
	}
	if n, ok := w.before[s]; ok {
		w.b = append(w.b, asBackReference)
		w.count(n)
		return
	}
	w.before[s] = len(w.before)
	if i := slices.IndexFunc(prefixes, func(p string) bool { return strings.HasPrefix(s, p) }); i >= 0 {
		w.b = append(w.b, asPrefixed, wordNumbers[prefixes[i]])
		s = s[len(prefixes[i]):]
	}
	w.literal(s)
}

func (w *compactEncoder) literal(s string) {
	if b, ok := appendNumbers(w.b, s); ok {
		w.b = b
		return
	}
	raw, err := hex.DecodeString(strings.ReplaceAll(s, "-", ""))
	t, notTime := time.Parse(timeLayout, s)
	switch {
	case err == nil && len(raw) == 16 && uuid(raw) == s:
		w.b = append(append(w.b, asUUID), raw...)
	case err == nil && len(raw) == 16 && strings.ToUpper(uuid(raw)) == s:
		w.b = append(append(w.b, asUpperUUID), raw...)
	case err == nil && hex.EncodeToString(raw) == s:
		w.b = append(binary.AppendUvarint(append(w.b, asHex), uint64(len(raw))), raw...)
	case notTime == nil && t.Format(timeLayout) == s:
		w.b = binary.AppendVarint(append(w.b, asTime), t.UnixMilli()-w.at)
	default:
		w.b = append(binary.AppendUvarint(append(w.b, asText), uint64(len(s))), s...)
	}
}

func uuid(b []byte) string {
	h := hex.EncodeToString(b)
	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}

// maxPlaces limits the digits after the decimal point.
const maxPlaces = 24

// appendNumbers encodes s in the form asNumbers. It returns false unless s is 1 to 3
// comma-separated numbers that decode to exactly the same text.
func appendNumbers(b []byte, s string) ([]byte, bool) {
	parts := strings.SplitN(s, ",", 3)
	b = append(b, asNumbers+byte(len(parts)-1))
	for _, p := range parts {
		whole, places, _ := strings.Cut(p, ".")
		digits, err := strconv.ParseInt(whole+places, 10, 64)
		if err != nil || len(places) > maxPlaces || decimal(digits, len(places)) != p {
			return nil, false
		}
		b = binary.AppendVarint(append(b, byte(len(places))), digits)
	}
	return b, true
}

func decimal(digits int64, places int) string {
	s, minus := strings.CutPrefix(strconv.FormatInt(digits, 10), "-")
	if places > 0 {
		s = strings.Repeat("0", max(0, places+1-len(s))) + s
		s = s[:len(s)-places] + "." + s[len(s)-places:]
	}
	if minus {
		return "-" + s
	}
	return s
}

// ParseCompact is the inverse of Compact. The limits of an event apply.
func ParseCompact(uid string, b []byte) (Event, error) {
	if len(b) == 0 || b[0] != compactVersion {
		return Event{}, malformed("its form is not known to this version")
	}
	r := compactDecoder{b: b[1:], before: []string{uid}}
	r.at = r.signed()
	start := r.at + r.signed()
	stale := start + r.signed()
	root := E("event", "uid", uid, "type", r.value(), "how", r.value(), "time", stamp(r.at), "start", stamp(start), "stale", stamp(stale))
	point := E("point", "lat", r.value(), "lon", r.value(), "hae", r.value(), "ce", r.value(), "le", r.value())
	detail := Element{Name: "detail"}
	r.elementBody(&detail, 2)
	if r.bad || len(r.b) > 0 {
		return Event{}, malformed("its compact form is damaged, or too large")
	}
	root.Attrs = append(root.Attrs, detail.Attrs...)
	detail.Attrs = nil
	root.Children = []Element{point, detail}
	return ParseXML(root.appendXML(nil)) // so that one parser validates all names and texts
}

func stamp(ms int64) string { return time.UnixMilli(ms).UTC().Format(timeLayout) }

// A compactDecoder reads the compact form. After an error it sets the field "bad" and returns
// only zero values.
type compactDecoder struct {
	b      []byte
	at     int64    // the event's time in Unix ms, to which other times are relative
	before []string // the values read so far, for back references
	size   int      // bytes of all values so far
	bad    bool
}

func (r *compactDecoder) fail() { r.b, r.bad = nil, true }

func (r *compactDecoder) take(n int) []byte {
	if n > len(r.b) {
		r.fail()
		return make([]byte, min(n, 16))
	}
	b := r.b[:n]
	r.b = r.b[n:]
	return b
}

func (r *compactDecoder) signed() int64 {
	v, n := binary.Varint(r.b)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *compactDecoder) count() int {
	v, n := binary.Uvarint(r.b)
	if n <= 0 || v > MaxEvent {
		r.fail()
		return 0
	}
	r.b = r.b[n:]
	return int(v)
}

func (r *compactDecoder) elementBody(e *Element, depth int) {
	head := r.count()
	if depth > MaxDepth {
		r.fail()
	}
	for n := head >> 2; n > 0 && !r.bad; n-- {
		e.Attrs = append(e.Attrs, Attr{r.value(), r.value()})
	}
	if head&2 != 0 {
		e.Text = r.value()
	}
	if head&1 == 0 {
		return
	}
	for n := r.count(); n > 0 && !r.bad; n-- {
		child := Element{Name: r.value()}
		r.elementBody(&child, depth+1)
		e.Children = append(e.Children, child)
	}
}

func (r *compactDecoder) pick(list []string, n int) string {
	if n >= len(list) {
		r.fail()
		return ""
	}
	return list[n]
}

func (r *compactDecoder) value() (s string) {
	switch form := r.take(1)[0]; {
	case form < asText:
		s = r.pick(words, int(form))
	case form == asBackReference:
		s = r.pick(r.before, r.count())
	default:
		if form == asPrefixed {
			s, form = r.pick(words, int(r.take(1)[0])), r.take(1)[0]
		}
		s += r.literal(form)
		r.before = append(r.before, s)
	}
	r.size += len(s) + 1
	if r.size > MaxEvent {
		r.fail()
	}
	return s
}

func (r *compactDecoder) literal(form byte) string {
	switch form {
	case asText:
		return string(r.take(r.count()))
	case asUUID:
		return uuid(r.take(16))
	case asUpperUUID:
		return strings.ToUpper(uuid(r.take(16)))
	case asHex:
		return hex.EncodeToString(r.take(r.count()))
	case asTime:
		return stamp(r.at + r.signed())
	case asNumbers, asNumbers + 1, asNumbers + 2:
		parts := make([]string, form-asNumbers+1)
		for i := range parts {
			places := int(r.take(1)[0])
			parts[i] = decimal(r.signed(), min(places, maxPlaces))
		}
		return strings.Join(parts, ",")
	}
	r.fail()
	return ""
}
