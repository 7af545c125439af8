package layer

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"fmt"
	"html"
	"io"
	"math"
	"strconv"
	"strings"

	"outrider/mesh/lazyregexp"
)

const maxAttributes = 10_000 // of one element; the decoder holds them all

var markup = lazyregexp.New(`</?[a-zA-Z!][^>]*>`)

// An element is an open XML element, with the properties collected from its children.
type element struct {
	properties
	tag, id, style string
	first          int    // index of its first shape
	firstPoint     int    // index in the current path
	field          string // the name of a KML data field, in lower case
}

// setField takes a name or description from a data field, where GIS programs export them.
func (e *element) setField(field, text string) {
	switch field {
	case "name", "title", "label", "callsign":
		e.Name = cmp.Or(e.Name, text)
	case "description", "remarks":
		e.Description = cmp.Or(e.Description, text)
	}
}

// An xmlReader reads KML and GPX, whose element names do not clash.
type xmlReader struct {
	*drawing
	open   []element
	text   []byte
	styles map[string]element
}

func readXML(d *drawing, data []byte) {
	for tag := range bytes.SplitSeq(data, []byte("<")) {
		if bytes.Count(tag, []byte("=")) > maxAttributes {
			d.fail(errDeep)
		}
	}
	r, first := xmlReader{drawing: d, open: []element{{}}, styles: map[string]element{}}, len(d.shapes)
	decoder := xml.NewDecoder(bytes.NewReader(data))
	decoder.Entity = xml.HTMLEntity
	decoder.CharsetReader = func(_ string, utf8 io.Reader) (io.Reader, error) { return utf8, nil }
	var box []float64
	for d.err == nil {
		token, err := decoder.Token()
		if err == io.EOF {
			break
		} else if err != nil {
			n, _ := decoder.InputPos()
			d.fail(Error(fmt.Sprintf("its XML is damaged or cut short in line %d", n)))
		}
		switch t := token.(type) {
		case xml.StartElement:
			if t.Name.Local == "bounds" && len(r.open) <= 3 { // the file's own, not that of an extension
				box = gpxBounds(t)
			}
			r.enter(t)
		case xml.CharData:
			r.text = append(r.text, t...)
		case xml.EndElement:
			r.leave()
		}
	}
	d.checkDeclared(first, box)
	for i := first; i < len(d.shapes); i++ {
		s := &d.shapes[i]
		shared := r.styles[s.style]
		s.Stroke = cmp.Or(s.Stroke, shared.Stroke, r.styles[shared.style].Stroke)
	}
}

func number(s string) float64 {
	v, err := strconv.ParseFloat(strings.TrimSpace(s), 64)
	if err != nil {
		return math.NaN()
	}
	return v
}

func (r *xmlReader) enter(t xml.StartElement) {
	attribute := func(name string) string {
		for _, a := range t.Attr {
			if a.Name.Local == name {
				return a.Value
			}
		}
		return ""
	}
	r.open = append(r.open, element{tag: t.Name.Local, id: attribute("id"), field: strings.ToLower(attribute("name")), first: len(r.shapes), firstPoint: len(r.path)})
	r.text = r.text[:0]
	if len(r.open) > maxDepth {
		r.fail(errDeep)
	}
	switch t.Name.Local {
	case "wpt", "trkpt", "rtept":
		if lon, lat := attribute("lon"), attribute("lat"); lon != "" || lat != "" { // loggers leave them out without a fix
			r.lineTo(number(lon), number(lat))
		}
	case "GroundOverlay", "PhotoOverlay", "NetworkLink", "Model":
		r.skipped++
	}
}

func (r *xmlReader) leave() {
	e, text := r.open[len(r.open)-1], string(bytes.TrimSpace(r.text))
	r.open, r.text = r.open[:len(r.open)-1], r.text[:0]
	parent := &r.open[len(r.open)-1]
	switch e.tag {
	case "name":
		parent.Name = cmp.Or(text, parent.Name)
	case "visibility":
		parent.Hidden = text == "0" || text == "false"
	case "Folder", "Document":
		for i := e.first; e.Hidden && i < len(r.shapes); i++ {
			r.shapes[i].Hidden = true
		}
	case "SimpleData":
		parent.setField(e.field, text)
	case "value":
		parent.setField(parent.field, text)
	case "Data", "SchemaData", "ExtendedData":
		parent.Name = cmp.Or(parent.Name, e.Name)
		parent.Description = cmp.Or(parent.Description, e.Description)
	case "rtept":
		if e.Name != "" && len(r.path) > e.firstPoint && len(r.checkpoints) < maxShapes {
			named := properties{Name: clip(e.Name, 200), Description: clip(e.Description, 500)}
			r.checkpoints = append(r.checkpoints, shape{properties: named, kind: point, points: [][2]float64{r.path[e.firstPoint]}})
		}
	case "description", "desc":
		parent.Description = strings.Join(strings.Fields(html.UnescapeString(markup().ReplaceAllString(clip(text, 8000), " "))), " ")
	case "color":
		if c := strings.TrimPrefix(text, "#"); len(c) == 8 { // alpha, blue, green, red
			parent.Stroke = "#" + c[6:] + c[4:6] + c[2:4]
		}
	case "styleUrl":
		parent.style = text
	case "LineStyle":
		parent.Stroke = cmp.Or(e.Stroke, parent.Stroke)
	case "IconStyle", "PolyStyle", "Pair", "Style", "StyleMap":
		parent.Stroke, parent.style = cmp.Or(parent.Stroke, e.Stroke), cmp.Or(parent.style, e.style)
		if e.id != "" && len(r.styles) < 3*maxShapes {
			r.styles["#"+e.id] = e
		}
	case "coordinates":
		if parent.tag != "LatLonQuad" { // the corners of an image
			r.tuples(text)
		}
	case "coord":
		r.tuples(strings.Join(strings.Fields(clip(text, 200)), ","))
	case "Point", "LineString", "Track", "trkseg":
		r.end(line)
	case "LinearRing":
		if parent.tag == "outerBoundaryIs" {
			r.end(polygon)
		} else {
			r.end(line)
		}
	case "Placemark", "wpt", "rte", "trk":
		r.end(line)
		r.describe(e.first, e.properties)
		for i := e.first; i < len(r.shapes); i++ {
			r.shapes[i].style = e.style
		}
	}
}

// tuples reads "lon,lat,height lon,lat", also with a space beside the commas.
func (r *xmlReader) tuples(text string) {
	for tuple := range strings.FieldsSeq(strings.ReplaceAll(strings.ReplaceAll(text, ", ", ","), " ,", ",")) {
		lon, rest, _ := strings.Cut(tuple, ",")
		lat, _, _ := strings.Cut(rest, ",")
		r.lineTo(number(lon), number(lat))
	}
}
