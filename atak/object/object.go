package object

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"outrider/atak/cot"
)

// A Kind says how an object is drawn.
type Kind string

// The kinds of objects. An event that fits no other kind is a marker at its point.
const (
	Marker    Kind = "marker"
	Line      Kind = "line"
	Area      Kind = "area" // its first point is not repeated at the end
	Circle    Kind = "circle"
	Route     Kind = "route"
	Emergency Kind = "emergency"
)

// An Object is the part of an event that a simple map can draw and edit.
type Object struct {
	Kind           Kind
	Type           string
	Label, Remarks string
	Colour, Fill   string       // #rrggbb, a fill also #rrggbbaa; empty for none
	Points         [][2]float64 // latitude, longitude
	Radius         float64      // of a circle, in metres
	Stale          time.Time
}

// Of converts an event to an Object.
func Of(e *cot.Event) Object {
	o := Object{Kind: Marker, Type: e.Type, Label: e.Callsign(), Stale: e.Stale, Points: [][2]float64{{e.Point.Lat, e.Point.Lon}}}
	if r := e.Find("remarks"); r != nil {
		o.Remarks = r.Text
	}
	o.Remarks = withFields(e, o.Remarks)
	colour := e.Find("color")
	o.Colour = rgb(cmp.Or(e.Find("strokeColor").Attr("value"), e.Find("link_attr").Attr("color"), colour.Attr("argb"), colour.Attr("value")), false)
	o.Fill = rgb(e.Find("fillColor").Attr("value"), true)
	var path [][2]float64
	for i := range e.Detail {
		if p, ok := vertex(&e.Detail[i]); ok {
			path = append(path, p)
		}
	}
	radius, _ := strconv.ParseFloat(e.Find("shape").Child("ellipse").Attr("major"), 64)
	switch n := len(path); {
	case IsAlert(e.Type):
		o.Kind = Emergency
	case e.Type == types[Route] && n > 1:
		o.Kind, o.Points = Route, path
	case !strings.HasPrefix(e.Type, "u-"):
	case radius > 0 && radius <= maxRadius:
		o.Kind, o.Radius = Circle, radius
	case n > 3 && path[0] == path[n-1]:
		o.Kind, o.Points = Area, path[:n-1]
	case n > 2 && e.Type == "u-d-r":
		o.Kind, o.Points = Area, path
	case n > 1:
		o.Kind, o.Points = Line, path
	}
	return o
}

// vertex reads a point of a drawing or a route.
func vertex(l *cot.Element) (p [2]float64, ok bool) {
	parts := strings.SplitN(l.Attr("point"), ",", 3)
	if l.Name != "link" || len(parts) < 2 {
		return p, false
	}
	lat, err1 := strconv.ParseFloat(strings.TrimSpace(parts[0]), 64)
	lon, err2 := strconv.ParseFloat(strings.TrimSpace(parts[1]), 64)
	p = [2]float64{lat, lon}
	return p, err1 == nil && err2 == nil && onEarth(p)
}

func onEarth(p [2]float64) bool { return math.Abs(p[0]) <= 90 && math.Abs(p[1]) <= 180 }

// rgb converts a signed ARGB number to a CSS hex colour.
func rgb(argb string, alpha bool) string {
	n, err := strconv.ParseInt(argb, 10, 64)
	switch a := uint8(n >> 24); {
	case err != nil, alpha && a == 0:
		return ""
	case alpha && a != 0xff:
		return fmt.Sprintf("#%06x%02x", n&0xffffff, a)
	}
	return fmt.Sprintf("#%06x", n&0xffffff)
}

// argb is the inverse of rgb.
func argb(colour string) (string, bool) {
	digits, marked := strings.CutPrefix(colour, "#")
	if len(digits) == 6 {
		digits += "ff"
	}
	n, err := strconv.ParseUint(digits, 16, 32)
	return strconv.Itoa(int(int32(n>>8 | n<<24))), marked && len(digits) == 8 && err == nil
}
