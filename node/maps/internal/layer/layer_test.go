package layer

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

const (
	kml = `<?xml version="1.0" encoding="ISO-8859-1"?><kml><Document><name>Plan</name><Placemark><name>Süd</name><styleUrl>#m</styleUrl>
<description><![CDATA[<b>mines</b> &amp; wire]]></description><LineString><coordinates> 11,48,0
12, 49 </coordinates></LineString></Placemark><StyleMap id="m"><Pair><styleUrl>#s</styleUrl></Pair></StyleMap>
<Style id="s"><LineStyle><color>ff0080ff</color></LineStyle></Style></Document></kml>`
	fromKML = "LineString [[11,48],[12,49]] {Süd mines & wire #ff8000};"
)

func zipped(content string) string {
	var b strings.Builder
	w := zip.NewWriter(&b)
	f, _ := w.Create("files/Doc.KML")
	io.WriteString(f, content)
	w.Close()
	return b.String()
}

const off = "<visibility>0</visibility>"

func placemark(children string) string {
	return "<Placemark>" + children + "<Point><coordinates>1,2</coordinates></Point></Placemark>"
}

func samples() [][2]string {
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(kml)
	return [][2]string{
		{kml, fromKML}, {"\ufeff\r\n" + kml, fromKML}, {wide, fromKML}, {strings.ReplaceAll(kml, "ü", "\xfc"), fromKML}, {zipped(kml), fromKML},
		{`<kml><Placemark><gx:Track><gx:coord>1 2 3</gx:coord><gx:coord>190 5 6</gx:coord></gx:Track></Placemark></kml>`, "LineString [[1,2],[-170,5]] {  };"},
		{`<kml><Polygon><outerBoundaryIs><LinearRing><coordinates>0,0 1,0 1,1</coordinates></LinearRing></outerBoundaryIs></Polygon></kml>`, "Polygon [[[0,0],[1,0],[1,1]]] {  };"},
		{`<gpx><wpt lat="2" lon="1"><name>A</name></wpt><rte><name>B</name><rtept lat="2" lon="1"><name>C</name></rtept><rtept lat="4" lon="3"/></rte></gpx>`,
			"Point [1,2] {A  };LineString [[1,2],[3,4]] {B  };Point [1,2] {C  };"},
		{`<gpx><wpt lat="2" lon="1"><name>A</name></wpt><rte><rtept lat="2" lon="1"><name>A</name></rtept><rtept><name>no fix</name></rtept><rtept lat="4" lon="3"/></rte></gpx>`,
			"Point [1,2] {A  };LineString [[1,2],[3,4]] {  };"},
		{placemark(`<ExtendedData><SchemaData><SimpleData name="id">7</SimpleData><SimpleData name="NAME">OP 1</SimpleData></SchemaData></ExtendedData>`), "Point [1,2] {OP 1  };"},
		{placemark(`<name>A</name><ExtendedData><Data name="label"><value>B</value></Data><Data name="Remarks"><value>C</value></Data></ExtendedData>`), "Point [1,2] {A C };"},
		{placemark(off) + placemark("") + "<Folder>" + off + placemark("") + "</Folder>", "hidden Point [1,2] {  };Point [1,2] {  };hidden Point [1,2] {  };"},
		{placemark(off), "Point [1,2] {  };"},
		{`{"crs":{"properties":{"name":"urn:ogc:def:crs:EPSG::4258"}},"type":"Point","coordinates":[1,2]}`, "Point [1,2] {  };"},
		{`{"features":[{"geometry":{"coordinates":[[1,2,9],[3,4]],"type":"MultiPoint"},"properties":{"NAME":7},"type":"Feature"},{"geometry":null}]}`, "Point [1,2] {7  };Point [3,4] {7  };"},
		{`{"type":"MultiPolygon","coordinates":[[[[0,0],[9,0],[9,9]],[[5,1],[6,1]]]]}`, "Polygon [[[0,0],[9,0],[9,9]]] {  };LineString [[5,1],[6,1]] {  };"},
	}
}

func TestConvert(t *testing.T) {
	for _, c := range samples() {
		data, err := Convert(strings.NewReader(c[0]))
		var out struct {
			Features []struct {
				Properties properties
				Geometry   struct {
					Type        string
					Coordinates json.RawMessage
				}
			}
		}
		if err == nil {
			err = json.Unmarshal(data, &out)
		}
		got := ""
		for _, f := range out.Features {
			p := f.Properties
			if p.Hidden {
				got += "hidden "
			}
			got += fmt.Sprintf("%s %s {%s %s %s};", f.Geometry.Type, f.Geometry.Coordinates, p.Name, p.Description, p.Stroke)
		}
		if shared, err := Convert(bytes.NewReader(data)); !bytes.Equal(shared, data) {
			t.Errorf("converted again, as for a shared layer: %s, %v; want %s", shared, err, data)
		}
		if got != c[1] {
			t.Errorf("%.60q: %s, %v; want %s", c[0], got, err, c[1])
		}
	}
}

func TestRefusalsNameTheCause(t *testing.T) {
	for why, file := range map[string]string{
		"not KML": "", "line 2": kml[:160], "at byte": `{"features":[`, "ZIP": zipped(kml)[:90], "no points": "<html/>",
		"network links": "<kml><NetworkLink/></kml>", "WGS 84": `{"type":"Point","coordinates":[649187,5318235]}`,
		"8 MiB": zipped(strings.Repeat(" ", MaxSize+1)), "complex": strings.Repeat("<a>", 100),
		"5,000 shapes": strings.Repeat(`<wpt lat="1" lon="1"/>`, maxShapes+1), "200,000 points": "<coordinates>" + strings.Repeat("1,1 ", maxPoints+1) + "</coordinates>",
		"another coordinate system": `{"crs":{"properties":{"name":"EPSG:4230"}},"type":"Point","coordinates":[1,2]}`,
		"line 1":                    `<!DOCTYPE kml [<!ENTITY e "x">]><kml>&e;</kml>`,
	} {
		if _, err := Convert(strings.NewReader(file)); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v", why, err)
		}
	}
}

func FuzzConvert(f *testing.F) {
	for _, c := range samples() {
		f.Add([]byte(c[0]))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		data, err := Convert(bytes.NewReader(file))
		if _, refused := err.(Error); refused {
			return
		}
		if _, ok := Bounds(bytes.NewReader(data)); !ok || !json.Valid(data) {
			t.Fatalf("%s, %v", data, err)
		}
	})
}
