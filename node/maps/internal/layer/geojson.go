package layer

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// A jsonReader reads token by token, so that the limits apply before memory is spent.
type jsonReader struct {
	*drawing
	in *json.Decoder
}

// readGeoJSON reads one GeoJSON value, or a sequence of them.
func readGeoJSON(d *drawing, data []byte) {
	for r := (jsonReader{d, json.NewDecoder(bytes.NewReader(data))}); r.more(); {
		r.value(0)
	}
}

func (r jsonReader) check(err error) {
	if err != nil {
		r.fail(Error(fmt.Sprintf("its JSON is damaged or cut short at byte %d", r.in.InputOffset())))
	}
}

func (r jsonReader) more() bool { return r.err == nil && r.in.More() }

func (r jsonReader) token(depth int) json.Token {
	if depth > maxDepth {
		r.fail(errDeep)
	}
	t, err := r.in.Token()
	r.check(err)
	return t
}

// value reads a collection, feature or geometry, or a list of them.
func (r jsonReader) value(depth int) {
	switch r.token(depth) {
	case json.Delim('['):
		for r.more() {
			r.value(depth + 1)
		}
	case json.Delim('{'):
		r.members(depth)
	default:
		return
	}
	r.token(depth)
}

// A label is a string or a number. Other values are ignored.
type label string

func (l *label) UnmarshalJSON(b []byte) error {
	if json.Unmarshal(b, (*string)(l)) != nil && b[0] <= '9' {
		*l = label(b)
	}
	return nil
}

func (r jsonReader) members(depth int) {
	var kind label
	var box []float64
	var p struct {
		Name, Title, Label, Callsign, Description, Remarks, Stroke label
		Marker                                                     label `json:"marker-color"`
		Hidden                                                     bool
		Visibility                                                 json.RawMessage // from converters of KML
	}
	first := len(r.shapes)
	for r.more() {
		var raw json.RawMessage
		switch key := r.token(depth); key {
		case "type":
			r.check(r.in.Decode(&kind))
		case "features", "geometry", "geometries":
			r.value(depth + 1)
		case "coordinates":
			if r.token(depth) == json.Delim('[') {
				r.coordinates(depth+1, polygon)
				r.end(line)
			}
		default:
			r.check(r.in.Decode(&raw))
			if key == "properties" {
				_ = json.Unmarshal(raw, &p) // some writers put an empty list here
			}
			if key == "bbox" && depth == 0 {
				box = jsonBounds(raw)
			}
			if key == "crs" && !nearWGS84(raw) {
				r.fail(errDatum)
			}
		}
	}
	r.checkDeclared(first, box)
	switch {
	case kind == "Feature":
		hidden := p.Hidden || slices.Contains([]string{"0", `"0"`, "false"}, string(p.Visibility))
		r.describe(first, properties{string(cmp.Or(p.Name, p.Title, p.Label, p.Callsign)), string(cmp.Or(p.Description, p.Remarks)), string(cmp.Or(p.Stroke, p.Marker)), hidden})
	case kind == "MultiPoint" && len(r.shapes) == first+1:
		points := r.shapes[first].points
		r.shapes = r.shapes[:first]
		for r.path = range slices.Chunk(points, 1) {
			r.end(point)
		}
	case strings.HasSuffix(string(kind), line):
		for i := first; i < len(r.shapes); i++ {
			r.shapes[i].kind = line
		}
	}
}

// nearWGS84 reports whether the "crs" of a file from before RFC 7946 names no EPSG code, or that of
// a datum within about two metres of WGS 84. Older datums are hundreds of metres off.
func nearWGS84(raw json.RawMessage) bool {
	var crs struct{ Properties struct{ Name string } }
	_ = json.Unmarshal(raw, &crs) // another form names no code
	name := strings.ToUpper(crs.Properties.Name)
	code := name[strings.LastIndexAny(name, ":/")+1:]
	return !strings.Contains(name, "EPSG") ||
		slices.Contains([]string{"4326", "4979", "4258", "4937", "4171", "4619", "4269", "4617", "6318", "4674", "4283", "7844", "4167", "4612", "6668", "4490"}, code)
}

// coordinates reads the rest of a coordinate list. The geometry's type may come later, so until
// then the first path of each list is assumed to be an outer ring.
func (r jsonReader) coordinates(depth int, kind string) {
	numbers, inner := make([]float64, 0, 2), polygon
	for r.more() {
		t := r.token(depth)
		if v, ok := t.(float64); ok && len(numbers) < 2 {
			numbers = append(numbers, v)
		} else if t == json.Delim('[') {
			r.coordinates(depth+1, inner)
			inner = line
		} else if len(numbers) < 2 {
			r.fail(errPlace)
		}
	}
	r.token(depth)
	switch len(numbers) {
	case 0:
		r.end(kind)
	case 1:
		r.fail(errPlace)
	default:
		r.lineTo(numbers[0], numbers[1])
	}
}
