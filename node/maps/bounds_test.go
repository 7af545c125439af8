package maps

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
)

// declaring returns a PMTiles file with other bounds in its header.
func declaring(file []byte, a area) []byte {
	file = slices.Clone(file)
	for i, degrees := range []float64{a.west, a.south, a.east, a.north} {
		binary.LittleEndian.PutUint32(file[102+4*i:], uint32(int32(degrees*1e7)))
	}
	return file
}

func TestPMTilesAreComparedWithTheirBounds(t *testing.T) {
	f := folder(t)
	m, err := add(f, "x.mbtiles", "", database(t, flatTables+fromSouth+numbers(3*leafEntries)+
		"INSERT INTO tiles SELECT 14, 100 + i / 100, 9000 + i % 100, x'89504e47' FROM n"))
	is(t, "import", err, nil)
	imported, err := os.ReadFile(f.path(m.Name))
	is(t, "read", err, nil)
	for name, c := range map[string]struct {
		file    []byte
		refusal string
	}{
		"an imported map":      {imported, ""},
		"leaves elsewhere":     {declaring(imported, area{11, 48, 12, 49}), "zoom level 14 lie outside"},
		"the other hemisphere": {declaring(vector, area{10, -49, 12, -47}), "zoom level 1 lie outside"},
		"5 km off":             {declaring(vector, area{11.1, 47.96, 11.2, 48.04}), "zoom level 11 lie outside"},
		"the end of a run":     {declaring(coast, area{-20, -20, -10, -10}), ""},
		"after a run":          {declaring(coast, area{10, -20, 20, -10}), "zoom level 1 lie outside"},
		"a loop":               {declaring(withLeaf(1, 1, 0, 5, 1), area{1, 1, 2, 2}), "damaged"},
	} {
		_, err := add(folder(t), "x.pmtiles", "", c.file)
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: %v, want the refusal %q", name, err, c.refusal)
		}
	}
}

func TestLayersAreComparedWithTheirBounds(t *testing.T) {
	const bounds = `<gpx><metadata><bounds minlat="48" minlon="11" maxlat="49" maxlon="12"/></metadata>`
	for text, want := range map[string]error{
		bounds + `<wpt lat="48.5" lon="11.5"/><wpt lat="1" lon="1"/></gpx>`:    nil,
		bounds + `<wpt lat="11.5" lon="48.5"/></gpx>`:                          ErrNotMap,
		`{"type":"Point","bbox":[11,48,12,49],"coordinates":[48.5,11.5]}`:      ErrNotMap,
		`{"type":"Point","bbox":[11,48,0,12,49,9],"coordinates":[11.5,-48.5]}`: ErrNotMap,
		`{"type":"Point","bbox":[11,48,12,49],"coordinates":[12.001,48]}`:      nil,
		`{"type":"Point","bbox":[0,0,0,0],"coordinates":[11,48]}`:              nil,
		`{"type":"Point","bbox":[170,1,190,3],"coordinates":[185,2]}`:          nil,
		`{"type":"Point","bbox":[170,1,-170,3],"coordinates":[175,2]}`:         nil,
		`{"type":"LineString","bbox":[1,1,2,2],"coordinates":[[0,0],[3,3]]}`:   nil,
	} {
		_, err := Layer(strings.NewReader(text))
		is(t, text, err, want)
	}
}

func FuzzCheckPMTiles(f *testing.F) {
	f.Add(declaring(coast, area{10, -20, 20, -10}))
	f.Fuzz(func(t *testing.T, file []byte) {
		if err := checkPMTiles(bytes.NewReader(file), int64(len(file))); err != nil && !errors.Is(err, ErrNotMap) {
			t.Errorf("error = %v, want none or a refusal", err)
		}
	})
}
