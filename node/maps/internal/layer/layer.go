// Package layer converts KML, KMZ, GPX and GeoJSON to one plain form of GeoJSON: points,
// lines and polygons without holes, each with a name, a description, a colour and its visibility. Nothing
// that a file links to is fetched, and errors quote none of its content.
package layer

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"path"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"outrider/mesh/memory"
)

// MaxSize is the size limit of a file in bytes, and of the KML in a KMZ.
const MaxSize = 8 << 20

const (
	maxShapes = 5000
	maxPoints = 200_000
	maxDepth  = 64

	point   = "Point"
	line    = "LineString"
	polygon = "Polygon"

	// start is the prefix of a converted file. It puts the bounds first, where Bounds finds them
	// quickly.
	start = `{"type":"FeatureCollection","outrider":1,"bbox":`
)

// An Error says what is wrong with a file.
type Error string

func (e Error) Error() string { return string(e) }

// ErrTooLarge is returned for a file larger than MaxSize.
const ErrTooLarge Error = "a layer has at most 8 MiB: split or simplify it"

const (
	errFormat Error = "it is not KML, KMZ, GPX or GeoJSON"
	errZip    Error = "its ZIP archive is damaged, encrypted or cut short"
	errMany   Error = "a layer has at most 5,000 shapes and 200,000 points: split or simplify it"
	errDeep   Error = "its structure is too complex"
	errDatum  Error = "it declares another coordinate system: export it in WGS 84 (EPSG:4326)"
	errPlace  Error = "it has coordinates that are not longitude and latitude: export it in WGS 84 (EPSG:4326)"
)

type properties struct {
	Name        string `json:"name,omitempty"`
	Description string `json:"description,omitempty"`
	Stroke      string `json:"stroke,omitempty"`
	Hidden      bool   `json:"hidden,omitempty"`
}

type shape struct {
	properties
	kind   string
	points [][2]float64 // longitude, latitude
	style  string       // a KML style, which may be defined later in the file
}

// A drawing collects shapes within the limits. It keeps its first error.
type drawing struct {
	shapes          []shape
	checkpoints     []shape      // the named points of GPX routes
	path            [][2]float64 // of the next shape
	points, skipped int
	err             error
}

func (d *drawing) fail(err error) {
	if d.err == nil {
		d.err = err
	}
}

func (d *drawing) lineTo(lon, lat float64) {
	d.points++
	if d.points > maxPoints {
		d.fail(errMany)
	} else if !(math.Abs(lon) <= 360 && math.Abs(lat) <= 90.000001) {
		d.fail(errPlace)
	} else {
		d.path = append(d.path, [2]float64{math.Round(math.Remainder(lon, 360)*1e6) / 1e6, max(-90, min(90, math.Round(lat*1e6)/1e6))})
	}
}

// end turns the current path into a shape.
func (d *drawing) end(kind string) {
	if len(d.path) > 0 && len(d.shapes) == maxShapes {
		d.fail(errMany)
	} else if len(d.path) > 0 {
		d.shapes = append(d.shapes, shape{kind: kind, points: d.path})
	}
	d.path = nil
}

// describe gives properties to the shapes from first on.
func (d *drawing) describe(first int, p properties) {
	p = properties{clip(p.Name, 200), clip(p.Description, 500), clip(p.Stroke, 9), p.Hidden}
	for i := first; i < len(d.shapes); i++ {
		d.shapes[i].properties = p
	}
}

// addCheckpoints adds the named points of routes, except those that are waypoints too. Route
// planners number every point, so all are left out if they exceed the limits.
func (d *drawing) addCheckpoints() {
	type namedPlace struct {
		name  string
		place [2]float64
	}
	if len(d.shapes)+len(d.checkpoints) > maxShapes || d.points+len(d.checkpoints) > maxPoints {
		return
	}
	drawn := map[namedPlace]bool{}
	for _, s := range d.shapes {
		if len(s.points) == 1 {
			drawn[namedPlace{s.Name, s.points[0]}] = true
		}
	}
	for _, s := range d.checkpoints {
		if key := (namedPlace{s.Name, s.points[0]}); !drawn[key] {
			drawn[key] = true
			d.shapes = append(d.shapes, s)
		}
	}
}

// showIfAllHidden is for a folder that was switched off when somebody exported it.
func (d *drawing) showIfAllHidden() {
	if !slices.ContainsFunc(d.shapes, func(s shape) bool { return !s.Hidden }) {
		for i := range d.shapes {
			d.shapes[i].Hidden = false
		}
	}
}

func clip(s string, most int) string {
	s = strings.TrimSpace(s)
	if len(s) > most {
		return strings.ToValidUTF8(s[:most], "") + "…"
	}
	return s
}

var converting sync.Mutex // one file in memory at a time

// Convert returns a file as plain GeoJSON. It detects the format from the content.
func Convert(r io.Reader) ([]byte, error) {
	converting.Lock()
	defer converting.Unlock()
	data, err := readAll(r, MaxSize)
	if err != nil {
		return nil, err
	}
	defer memory.Job(memory.MaxJob)()
	var d drawing
	if bytes.HasPrefix(data, []byte("PK")) {
		d.readZip(data)
	} else {
		d.readText(data)
	}
	switch {
	case d.err != nil:
		return nil, d.err
	case len(d.shapes) > 0:
		d.addCheckpoints()
		d.showIfAllHidden()
		return d.encode(), nil
	case d.skipped > 0:
		return nil, Error("it has only images, models or network links: export imagery as MBTiles or GeoPackage")
	}
	return nil, Error("it has no points, lines or areas")
}

func readAll(r io.Reader, most int) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, int64(most)+1))
	if len(data) > most {
		return nil, ErrTooLarge
	}
	return data, err
}

// readZip reads every KML file, since the first often only links to the others.
func (d *drawing) readZip(data []byte) {
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		d.fail(errZip)
		return
	}
	left := MaxSize
	for _, f := range archive.File {
		if d.err != nil || !strings.EqualFold(path.Ext(f.Name), ".kml") || strings.HasPrefix(path.Base(f.Name), "._") {
			continue
		}
		r, err := f.Open()
		if err == nil {
			data, err = readAll(r, left)
			r.Close()
		}
		switch err {
		case nil:
			left -= len(data)
			d.readText(data)
		case ErrTooLarge:
			d.fail(err)
		default:
			d.fail(errZip)
		}
	}
}

func (d *drawing) readText(data []byte) {
	if !utf8.Valid(data) {
		data, _, _ = transform.Bytes(unicode.BOMOverride(legacyEncoding(data).NewDecoder()), data) // bad bytes are replaced
	}
	data = bytes.Trim(data, "\ufeff \t\r\n\x00\x1a")
	switch {
	case bytes.HasPrefix(data, []byte("<")):
		readXML(d, data)
	case bytes.HasPrefix(data, []byte("{")):
		readGeoJSON(d, data)
	default:
		d.fail(errFormat)
	}
}

func legacyEncoding(data []byte) *charmap.Charmap {
	if bytes.Contains(data[:min(len(data), 100)], []byte("-1251")) {
		return charmap.Windows1251
	}
	return charmap.Windows1252
}

func (d *drawing) encode() []byte {
	text := func(v any) []byte {
		b, _ := json.Marshal(v) // strings and finite numbers
		return b
	}
	box := [4]float64{180, 90, -180, -90}
	for _, s := range d.shapes {
		for _, p := range s.points {
			box = [4]float64{min(box[0], p[0]), min(box[1], p[1]), max(box[2], p[0]), max(box[3], p[1])}
		}
	}
	out := fmt.Appendf(nil, `%s%s,"skipped":%d,"features":[`, start, text(box), d.skipped)
	for _, s := range d.shapes {
		var coordinates any = s.points
		if len(s.points) == 1 {
			s.kind, coordinates = point, s.points[0]
		} else if s.kind == polygon {
			coordinates = []any{s.points}
		}
		out = fmt.Appendf(out, `{"type":"Feature","properties":%s,"geometry":{"type":%q,"coordinates":%s}},`, text(s.properties), s.kind, text(coordinates))
	}
	return append(out[:len(out)-1], "]}"...)
}

// Bounds returns west, south, east and north of a file that Convert has written.
func Bounds(r io.Reader) (box [4]float64, ok bool) {
	head, _ := io.ReadAll(io.LimitReader(r, 256)) // a short read fails the checks below
	rest, ok := bytes.CutPrefix(head, []byte(start))
	ok = ok && json.NewDecoder(bytes.NewReader(rest)).Decode(&box) == nil
	return box, ok
}
