// Package geo exports map contents as KML and GeoJSON, for programs that do not read
// Cursor-on-Target. Build [Feature] values with [Of] and [Way], then call [KML] or [GeoJSON]. Names
// and remarks come from users, and are never interpreted as markup in either format.
package geo

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"

	"outrider/atak/cot"
)

// A Shape is the geometry that a feature's points form.
type Shape uint8

// The shapes.
const (
	Spot  Shape = iota // one point
	Line               // two or more
	Area               // a ring: the last point is the first
	Track              // two or more, each with its time
)

// A Point is a place on WGS 84, in degrees.
type Point struct {
	Lat, Lon float64
	Time     time.Time // in tracks
}

// A Feature is one object on a map. Empty fields are omitted from the output.
type Feature struct {
	UID, Type     string // as in an event
	Name, Remarks string
	Team, Role    string
	Time, Stale   time.Time
	Stroke, Fill  uint32 // ARGB
	Shape         Shape
	Points        []Point
}

// Way returns a track through the points, or a spot if there is only one. points must not be empty.
func Way(uid, name string, points []Point) Feature {
	f := Feature{UID: uid, Name: name, Shape: Track, Points: points, Time: points[len(points)-1].Time}
	if len(points) == 1 {
		f.Shape = Spot
	}
	return f
}

// Of converts an event to a feature: routes and drawings by their vertices, circles and ellipses as
// rings, and anything else as its point.
func Of(e cot.Event) Feature {
	at := Point{Lat: e.Point.Lat, Lon: e.Point.Lon}
	f := Feature{
		UID: e.UID, Type: e.Type, Name: cmp.Or(e.Callsign(), e.UID), Time: e.Time, Stale: e.Stale, Points: []Point{at},
		Team: e.Find("__group").Attr("name"), Role: e.Find("__group").Attr("role"), Fill: colour(e.Find("fillColor").Attr("value")),
		Stroke: colour(cmp.Or(e.Find("strokeColor").Attr("value"), e.Find("color").Attr("argb"), e.Find("link_attr").Attr("color"))),
	}
	if r := e.Find("remarks"); r != nil {
		f.Remarks = r.Text
	}
	if e.Type != "b-m-r" && !strings.HasPrefix(e.Type, "u-") {
		return f
	}
	way := vertices(e)
	if len(way) == 0 {
		way = ellipse(at, e.Find("shape").Child("ellipse"))
	}
	if e.Type == "u-d-r" && len(way) == 4 {
		way = append(way, way[0])
	}
	switch n := len(way); {
	case n > 3 && way[0] == way[n-1] && e.Type != "b-m-r":
		f.Shape, f.Points = Area, way
	case n > 1:
		f.Shape, f.Points = Line, way
	}
	return f
}

// colour reads ARGB, which events write as a signed number.
func colour(s string) uint32 {
	v, _ := strconv.ParseInt(s, 10, 64) // 0 if absent or invalid
	return uint32(v)
}

// number parses a float, and returns NaN if s is not one.
func number(s string) float64 {
	v, err := strconv.ParseFloat(strings.TrimSpace(s), 64)
	if err != nil {
		return math.NaN()
	}
	return v
}

func vertices(e cot.Event) (out []Point) {
	for _, l := range e.Detail {
		if part := strings.SplitN(l.Attr("point"), ",", 3); l.Name == "link" && len(part) > 1 {
			if p := (Point{Lat: number(part[0]), Lon: number(part[1])}); math.Abs(p.Lat) <= 90 && math.Abs(p.Lon) <= 180 {
				out = append(out, p)
			}
		}
	}
	return out
}

// ellipse approximates an ellipse by a ring of points. major and minor are the semi-axes in metres,
// and angle is the bearing of the major axis.
func ellipse(centre Point, e *cot.Element) (out []Point) {
	const corners, earth, rad = 36, 6_371_000.0, math.Pi / 180
	major := number(e.Attr("major"))
	minor := number(e.Attr("minor"))
	angle := number(e.Attr("angle"))
	if !(major > 0 && major < earth && minor > 0 && minor < earth) {
		return nil
	}
	if !(math.Abs(angle) <= 360) {
		angle = 0
	}
	sinLat, cosLat := math.Sincos(centre.Lat * rad)
	for i := range corners {
		sin, cos := math.Sincos(2 * math.Pi * float64(i) / corners)
		sinB, cosB := math.Sincos(angle*rad + math.Atan2(minor*sin, major*cos))
		sinD, cosD := math.Sincos(math.Hypot(major*cos, minor*sin) / earth)
		sinTo := max(-1, min(1, sinLat*cosD+cosLat*sinD*cosB))
		lon := math.Remainder(centre.Lon+math.Atan2(sinB*sinD*cosLat, cosD-sinLat*sinTo)/rad, 360)
		out = append(out, Point{Lat: math.Round(math.Asin(sinTo)/rad*1e7) / 1e7, Lon: math.Round(lon*1e7) / 1e7})
	}
	return append(out, out[0])
}

func stamp(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("2006-01-02T15:04:05.000Z")
}

// notes returns a feature's non-empty properties as names and values.
func (f Feature) notes() (out [][2]string) {
	for _, n := range [][2]string{{"uid", f.UID}, {"type", f.Type}, {"team", f.Team}, {"role", f.Role}, {"time", stamp(f.Time)}, {"stale", stamp(f.Stale)}} {
		if n[1] != "" {
			out = append(out, n)
		}
	}
	return out
}
