package geo

import (
	"encoding/json"
	"encoding/xml"
	"html"
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
)

func source(kind, detail string) []byte {
	return []byte(`<event version="2.0" uid="u" type="` + kind + `" how="h-e" time="2026-03-01T12:00:00Z" start="2026-03-01T12:00:00Z" stale="2026-03-02T12:00:00Z">` +
		`<point lat="48" lon="11" hae="0" ce="1" le="1"/><detail>` + detail + `</detail></event>`)
}

const corners = `<link point="48,11"/><link point="49,11,500"/><link point="49,12"/><link point="48,12"/>`

func TestShapes(t *testing.T) {
	for _, c := range []struct{ kind, detail, kml, json string }{
		{"a-h-G", corners, "<Point><coordinates>11,48</", `"coordinates":[11,48],"type":"Point"`},
		{"b-m-r", corners + `<link point="NaN,1"/>`, "<coordinates>11,48 11,49 12,49 12,48</coordinates></LineString>", `[[11,48],[11,49],[12,49],[12,48]],"type":"LineString"`},
		{"u-d-r", corners, "12,48 11,48</coordinates></LinearRing>", `[[[11,48],[12,48],[12,49],[11,49],[11,48]]],"type":"Polygon"`},
		{"u-d-c-c", `<shape><ellipse major="1000" minor="1000" angle="360"/></shape>`, "<coordinates>11,48.0089932 ", `[[[11,48.0089932],`},
		{"u-d-f", corners + `<strokeColor value="-65536"/>`, "<LineStyle><color>ff0000ff</color>", `"stroke":"#ff0000","stroke-opacity":1`},
	} {
		e, err := cot.ParseXML(source(c.kind, c.detail))
		if err != nil {
			t.Fatal(err)
		}
		if got := string(KML("m", []Feature{Of(e)})); !strings.Contains(got, c.kml) {
			t.Errorf("%s: %s", c.kind, got)
		}
		if got, err := GeoJSON([]Feature{Of(e)}); err != nil || !strings.Contains(string(got), c.json) {
			t.Errorf("%s: %s, %v", c.kind, got, err)
		}
	}
}

func TestTracksHaveTimes(t *testing.T) {
	way := []Feature{Way("u", "alice", []Point{{48, 11, time.Unix(60, 0)}, {49, 12, time.Unix(120, 0)}})}
	if got := string(KML("m", way)); !strings.Contains(got, "<when>1970-01-01T00:02:00.000Z</when><gx:coord>11 48 0</gx:coord><gx:coord>12 49 0</gx:coord></gx:Track>") {
		t.Error(got)
	}
	if got, err := GeoJSON(way); err != nil || !strings.Contains(string(got), `"coordTimes":["1970-01-01T00:01:00.000Z","1970-01-01T00:02:00.000Z"]`) {
		t.Error(string(got), err)
	}
}

// A placemark as a viewer has it once the XML is read.
type placemark struct {
	Name        string   `xml:"Document>Placemark>name"`
	Description string   `xml:"Document>Placemark>description"`
	Values      []string `xml:"Document>Placemark>ExtendedData>Data>value"`
}

func read(t *testing.T, f Feature) (p placemark) {
	t.Helper()
	if err := xml.Unmarshal(KML(f.Name, []Feature{f}), &p); err != nil {
		t.Fatal(err)
	}
	if all := p.Name + p.Description + strings.Join(p.Values, ""); strings.ContainsAny(all, "<>") {
		t.Errorf("a viewer finds markup in %q", all)
	}
	return p
}

func TestUsersTextStaysText(t *testing.T) {
	const typed = `]]></description><img src=x onerror="a()"> & ä`
	p := read(t, Feature{UID: typed, Name: typed + "\x00", Remarks: typed, Points: []Point{{}}})
	if html.UnescapeString(p.Description) != typed || !strings.Contains(p.Name, `‹img src=x onerror="a()"› & ä`) {
		t.Errorf("%+v", p)
	}
}

func FuzzOf(f *testing.F) {
	f.Add(source("u-d-r", corners+`<remarks>&lt;b></remarks>`))
	f.Add(source("u-d-c-e", `<shape><ellipse major="6000000" minor="1e-300" angle="Inf"/></shape>`))
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := cot.ParseXML(b)
		if err != nil {
			return
		}
		read(t, Of(e))
		if got, err := GeoJSON([]Feature{Of(e)}); err != nil || !json.Valid(got) {
			t.Errorf("%s, %v", got, err)
		}
	})
}
