package object

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/mesh/lazyregexp"
)

// Limits of an Object.
const (
	MaxPoints  = 1000
	MaxLabel   = 256    // bytes
	MaxRemarks = 16_000 // bytes
	maxRadius  = 20e6   // metres: half way round the Earth
)

// defaultValidity is the time until an object goes stale, if its creator gives none.
const defaultValidity = 30 * 24 * time.Hour

// types gives the CoT type for a new object of each kind.
var types = map[Kind]string{Marker: "b-m-p-s-m", Line: "u-d-f", Area: "u-d-f", Circle: "u-d-c-c", Route: "b-m-r", Emergency: "b-a-o-tbl"}

// alerts gives the names that clients use for the types of alerts.
var alerts = map[string]string{"b-a-o-tbl": "911 Alert", "b-a-o-pan": "Ring The Bell", "b-a-o-opn": "In Contact", "b-a-g": "Geo-fence Breached"}

var typeForm = lazyregexp.New(`^\w+(-\w+)*$`)

// check validates an edited object. If the previous version exceeded a limit, the new one may
// exceed it by as much, because TAK clients can create larger objects than the web app.
func (o Object) check(previous Object) error {
	least, path := map[Kind]int{Line: 2, Route: 2, Area: 3}[o.Kind]
	_, colour := argb(o.Colour)
	_, fill := argb(o.Fill)
	switch n := len(o.Points); {
	case types[o.Kind] == "":
		return invalid("kind is marker, line, area, circle, route or emergency")
	case path && (n < least || n > max(MaxPoints, len(previous.Points))):
		return invalid("this kind has %d to %d points", least, MaxPoints)
	case !path && n != 1:
		return invalid("this kind has one point")
	case slices.ContainsFunc(o.Points, func(p [2]float64) bool { return !onEarth(p) }):
		return invalid("a point is [latitude, longitude], in degrees on Earth")
	case o.Kind == Circle && !(o.Radius > 0 && o.Radius <= maxRadius):
		return invalid("a circle has a radius above 0 and of at most %.0f m", maxRadius)
	case len(o.Label) > max(MaxLabel, len(previous.Label)) || len(o.Remarks) > max(MaxRemarks, len(previous.Remarks)):
		return invalid("a label has at most %d bytes, remarks %d", MaxLabel, MaxRemarks)
	case o.Colour != "" && !colour || o.Fill != "" && !fill:
		return invalid("a colour is written #rrggbb")
	case o.Type != previous.Type && !typeForm().MatchString(o.Type):
		return invalid("type is a CoT type, such as a-h-G")
	}
	return nil
}

// Event returns the object as an event with the given time. The parameter "old" is the object's
// previous event, or nil. The result keeps every detail of the previous event that the object
// does not change.
func (o Object) Event(uid string, old *cot.Event, now time.Time) (cot.Event, error) {
	var previous Object
	e := cot.Event{UID: uid, How: "h-g-i-g-o", Point: cot.NoPoint}
	if old != nil {
		previous, e = Of(old), *old
		e.Detail = clone(e.Detail)
	} else if o.Kind != Emergency {
		e.Detail = []cot.Element{cot.E("archive")}
	}
	moved := o.Kind != previous.Kind || !slices.Equal(o.Points, previous.Points)
	if o.Kind == previous.Kind {
		o.Type = cmp.Or(o.Type, previous.Type)
	}
	if o.Type == "" || o.Type == previous.Type && (o.Kind != previous.Kind || moved && o.Type == "u-d-r") { // a rectangle with a moved corner is no longer a rectangle
		o.Type = types[o.Kind]
	}
	if err := o.check(previous); err != nil {
		return e, err
	}
	now = now.UTC().Truncate(time.Millisecond)
	e.Type = o.Type
	e.Time = now
	e.Start = now
	e.Stale = cmp.Or(o.Stale, now.Add(defaultValidity))
	if o.Type != previous.Type {
		drop(&e, "usericon") // the icon would still show the old type
	}
	if o.Kind != previous.Kind {
		drop(&e, "shape", "link_attr", "emergency")
	}
	if moved {
		o.place(&e)
	}
	o.describe(&e, previous)
	if Of(&e).Kind != o.Kind {
		return e, invalid("its type or points are not those of its kind")
	}
	return e, cmp.Or(check(&e), e.Check())
}

func clone(list []cot.Element) []cot.Element {
	list = slices.Clone(list)
	for i := range list {
		list[i].Attrs, list[i].Children = slices.Clone(list[i].Attrs), clone(list[i].Children)
	}
	return list
}

func drop(e *cot.Event, names ...string) {
	e.Detail = slices.DeleteFunc(e.Detail, func(d cot.Element) bool { return slices.Contains(names, d.Name) })
}

// ensureElement finds or adds an element, and sets its attributes. attrs alternates names and values.
func ensureElement(list *[]cot.Element, name string, attrs ...string) *cot.Element {
	i := slices.IndexFunc(*list, func(d cot.Element) bool { return d.Name == name })
	if i < 0 {
		i = len(*list)
		*list = append(*list, cot.E(name))
	}
	for ; len(attrs) > 1; attrs = attrs[2:] {
		(*list)[i].Set(attrs[0], attrs[1])
	}
	return &(*list)[i]
}

func decimal(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// place writes the object's points to e. An unchanged point keeps its attributes, and so does a
// moved one if the number of points is the same.
func (o Object) place(e *cot.Event) {
	var links, before []cot.Element
	at := map[[2]float64]int{}
	e.Detail = slices.DeleteFunc(e.Detail, func(d cot.Element) bool {
		p, is := vertex(&d)
		if is {
			at[p] = len(before)
			before = append(before, d)
		}
		return is
	})
	e.Point = cot.NoPoint
	e.Point.Lat, e.Point.Lon = o.Points[0][0], o.Points[0][1]
	points := o.Points
	switch o.Kind {
	case Area:
		points = append(slices.Clone(points), points[0])
	case Line, Route:
	default:
		return
	}
	taken := make([]bool, len(before))
	links = make([]cot.Element, len(points))
	for i, p := range points {
		if j, stays := at[p]; stays && !taken[j] {
			links[i], taken[j] = before[j], true
		}
	}
	for i, p := range points {
		if l := &links[i]; l.Name == "" {
			*l = cot.E("link")
			if len(before) == len(points) && !taken[i] {
				*l = before[i]
			}
			l.Set("point", decimal(p[0])+","+decimal(p[1]))
		}
		if o.Kind == Route && links[i].Attr("uid") == "" {
			links[i] = waypoint(links[i].Attr("point"), i, len(points))
		}
	}
	e.Detail = append(links, e.Detail...)
}

// waypoint returns point i of a route of n points. The ends are named waypoints, and the others are
// control points.
func waypoint(point string, i, n int) cot.Element {
	var id [16]byte
	rand.Read(id[:]) // documented never to fail
	name, kind := map[int]string{0: "SP", n - 1: "TGT"}[i], "b-m-p-w"
	if name == "" {
		kind = "b-m-p-c"
	}
	return cot.E("link", "uid", fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:]), "callsign", name, "type", kind, "point", point, "remarks", "", "relation", "c")
}

// describe writes to e the texts, colours and sizes that differ from the previous version.
func (o Object) describe(e *cot.Event, previous Object) {
	d, anew := &e.Detail, o.Kind != previous.Kind || o.Type != previous.Type
	if o.Label != previous.Label {
		ensureElement(d, "contact", "callsign", o.Label)
	}
	switch changed := o.Remarks != previous.Remarks; {
	case o.Type == NineLine && (changed || anew):
		remarks := takeFields(e, o.Remarks)
		ensureElement(d, "remarks").Text = remarks
	case changed:
		ensureElement(d, "remarks").Text = o.Remarks
	}
	if o.Type == NineLine && (anew || o.Label != previous.Label) {
		ensureElement(d, medevac, "title", o.Label)
	}
	if fill, _ := argb(cmp.Or(o.Fill, "#00000000")); !strings.EqualFold(o.Fill, previous.Fill) {
		ensureElement(d, "fillColor", "value", fill)
	}
	if o.Kind == Circle && o.Radius != previous.Radius {
		ensureElement(&ensureElement(d, "shape").Children, "ellipse", "major", decimal(o.Radius), "minor", decimal(o.Radius), "angle", "360")
	}
	if o.Kind == Emergency && anew {
		ensureElement(d, "emergency", "type", cmp.Or(alerts[o.Type], "Custom")).Text = o.Label
	}
	if o.Kind == Route && anew {
		ensureElement(d, "link_attr", "method", "Walking", "direction", "Infil", "routetype", "Primary", "order", "Ascending Check Points", "prefix", "CP")
	}
	if anew || !strings.EqualFold(o.Colour, previous.Colour) {
		o.paint(e)
	}
}

// paint writes the colour to the element in which clients expect it for this kind.
func (o Object) paint(e *cot.Event) {
	drop(e, "color", "strokeColor")
	d := &e.Detail
	colour, has := argb(o.Colour)
	switch {
	case o.Kind == Route:
		ensureElement(d, "link_attr", "color", map[bool]string{true: colour, false: "-1"}[has])
	case !has:
	case o.Kind != Marker && o.Kind != Emergency:
		ensureElement(d, "strokeColor", "value", colour)
		if e.Find("strokeWeight") == nil {
			ensureElement(d, "strokeWeight", "value", "3.0")
		}
	default:
		ensureElement(d, "color", "argb", colour)
		if icon := e.Find("usericon").Attr("iconsetpath"); o.Type == types[Marker] && (icon == "" || strings.HasPrefix(icon, "COT_MAPPING_SPOTMAP")) {
			ensureElement(d, "usericon", "iconsetpath", "COT_MAPPING_SPOTMAP/b-m-p-s-m/"+colour)
		}
	}
}
