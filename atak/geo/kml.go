package geo

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"fmt"
	"html"
	"strconv"
	"strings"
)

// KMLType is the media type of what KML returns.
const KMLType = "application/vnd.google-earth.kml+xml"

// KML writes a document with a placemark for each feature.
func KML(name string, features []Feature) []byte {
	var b bytes.Buffer
	b.WriteString(xml.Header + `<kml xmlns="http://www.opengis.net/kml/2.2" xmlns:gx="http://www.google.com/kml/ext/2.2"><Document>`)
	text(&b, "name", name)
	for _, f := range features {
		b.WriteString("\n<Placemark>")
		text(&b, "name", f.Name)
		if f.Remarks != "" {
			text(&b, "description", html.EscapeString(f.Remarks)) // viewers render a description as HTML
		}
		if f.Stroke != 0 || f.Fill != 0 {
			fmt.Fprintf(&b, "<Style><IconStyle><color>%[1]s</color></IconStyle><LineStyle><color>%[1]s</color></LineStyle><PolyStyle><color>%s</color></PolyStyle></Style>",
				abgr(cmp.Or(f.Stroke, 0xffffffff)), abgr(f.Fill))
		}
		b.WriteString("<ExtendedData>")
		for _, n := range f.notes() {
			fmt.Fprintf(&b, `<Data name="%s">`, n[0])
			text(&b, "value", html.EscapeString(n[1]))
			b.WriteString("</Data>")
		}
		b.WriteString("</ExtendedData>")
		f.geometry(&b)
		b.WriteString("</Placemark>")
	}
	b.WriteString("\n</Document></kml>\n")
	return b.Bytes()
}

// noMarkup replaces angle brackets by look-alike characters. Viewers insert a name unescaped
// both into a balloon's HTML and onto the map as plain text, so no escaping suits both places.
var noMarkup = strings.NewReplacer("<", "‹", ">", "›")

func text(b *bytes.Buffer, tag, s string) {
	b.WriteString("<" + tag + ">")
	_ = xml.EscapeText(b, []byte(noMarkup.Replace(s))) // writes to a Buffer do not fail
	b.WriteString("</" + tag + ">")
}

// abgr converts an ARGB colour to KML's hexadecimal form, in which red and blue are swapped.
func abgr(argb uint32) string {
	return fmt.Sprintf("%08x", argb&0xff00ff00|argb>>16&0xff|argb&0xff<<16)
}

func degrees(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// The elements around the coordinates of each shape.
var frames = [...]string{
	Spot: "<Point>%s</Point>",
	Line: "<LineString><tessellate>1</tessellate>%s</LineString>",
	Area: "<Polygon><outerBoundaryIs><LinearRing>%s</LinearRing></outerBoundaryIs></Polygon>",
}

func (f Feature) geometry(b *bytes.Buffer) {
	if f.Shape != Track {
		at := make([]string, len(f.Points))
		for i, p := range f.Points {
			at[i] = degrees(p.Lon) + "," + degrees(p.Lat)
		}
		fmt.Fprintf(b, frames[f.Shape], "<coordinates>"+strings.Join(at, " ")+"</coordinates>")
		return
	}
	b.WriteString("<gx:Track>")
	for _, p := range f.Points {
		text(b, "when", stamp(p.Time))
	}
	for _, p := range f.Points {
		text(b, "gx:coord", degrees(p.Lon)+" "+degrees(p.Lat)+" 0")
	}
	b.WriteString("</gx:Track>")
}
