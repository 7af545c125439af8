package maps

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func sample(tb testing.TB, name string) []byte {
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		tb.Fatal(err)
	}
	return data
}

func storedTile(t *testing.T, f *Folder, name string, z, x, y int) []byte {
	t.Helper()
	r, _, err := f.Tile(name, z, x, y)
	if err != nil {
		t.Fatalf("%s %d/%d/%d: %v", name, z, x, y, err)
	}
	defer r.Close()
	data, err := io.ReadAll(r)
	is(t, name, err, nil)
	return data
}

func TestImportKeepsEachTileInItsPlace(t *testing.T) {
	f := folder(t)
	for _, name := range []string{"flat.mbtiles", "joined.mbtiles", "shallow.mbtiles", "web.gpkg"} {
		m, err := add(f, name, "alice", sample(t, name))
		if err != nil || filepath.Ext(m.Name) != Ext || m.Format != "png" || m.MinZoom != 14 || m.By != "alice" ||
			fmt.Sprintf("%.1f", m.Bounds) != "[10.9 47.9 11.1 48.1]" || name != "web.gpkg" && m.Attribution != "Survey" {
			t.Fatalf("%s: %+v, %v", name, m, err)
		}
		for i := range 64 {
			if x, y := 8688+i%8, 5691+i/8; !bytes.HasSuffix(storedTile(t, f, m.Name, 14, x, y), fmt.Appendf(nil, "%d/%d", x, y)) {
				t.Errorf("%s has another tile at %d/%d", name, x, y)
			}
		}
		is(t, "twice", f.Takes(name, 1), ErrExists)
	}
}

func TestImportReprojects(t *testing.T) {
	f := folder(t)
	for _, name := range []string{"degrees.gpkg", "ellipsoid.gpkg"} {
		m, err := add(f, name, "", sample(t, name))
		is(t, name, err, nil)
		for want, at := range map[string][2]float64{"100": {48.0002, 10.9997}, "010": {48.0002, 11.0003}, "001": {47.9998, 10.9997}, "111": {47.9998, 11.0003}} {
			x := int(math.Ldexp((at[1]+180)/360, m.MaxZoom+8))
			y := int(math.Ldexp(1-math.Asinh(math.Tan(at[0]*math.Pi/180))/math.Pi, m.MaxZoom+7))
			img, _, err := image.Decode(bytes.NewReader(storedTile(t, f, m.Name, m.MaxZoom, x/256, y/256)))
			is(t, name, err, nil)
			if r, g, b, _ := img.At(x%256, y%256).RGBA(); fmt.Sprintf("%d%d%d", r>>15, g>>15, b>>15) != want {
				t.Errorf("%s at %v is %x %x %x, want %s", name, at, r, g, b, want)
			}
		}
	}
}

func TestWriterSpreadsTilesOverLeaves(t *testing.T) {
	f := In(t.TempDir())
	out, err := os.Create(f.path("many.pmtiles"))
	is(t, "create", err, nil)
	defer out.Close()
	w := newTileWriter(out)
	for i := range 100 * 100 {
		is(t, "add", w.add(8, i%100, i/100, fmt.Appendf(nil, "\x89PNG%d", i)), nil)
	}
	is(t, "too many", w.expect(maxImported), errManyTiles)
	is(t, "finish", w.finish(), nil)
	for i := 0; i < 100*100; i += 303 {
		if got := string(storedTile(t, f, "many.pmtiles", 8, i%100, i/100)); got != fmt.Sprint("\x89PNG", i) {
			t.Errorf("tile %d is %q", i, got)
		}
	}
}

func TestRefusedImportsSayWhyAndLeaveNothing(t *testing.T) {
	f, flat := folder(t), sample(t, "flat.mbtiles")
	swap := func(data []byte, a, b string) []byte { return bytes.ReplaceAll(data, []byte(a), []byte(b)) }
	for why, data := range map[string][]byte{
		"does not begin": vector, "cut short": flat[:len(flat)/2], "damaged": append(flat[:1024:1024], make([]byte, len(flat))...),
		"neither MBTiles": swap(flat, "Tiles", "Files"), "none of MVT": swap(flat, "PNG", "TIF"), "EPSG:32632": sample(t, "utm.gpkg"),
		"no raster tiles": swap(sample(t, "web.gpkg"), "sheettiles", "sheetlines"), "whole PNG": swap(sample(t, "degrees.gpkg"), "IDAT", "IDAX"),
	} {
		if _, err := add(f, "x.gpkg", "", data); !errors.Is(err, ErrNotMap) || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v", why, err)
		}
	}
	is(t, "before sending", Check("x.mbtiles", bytes.NewReader(flat), int64(len(flat)/2)), ErrNotMap)
	degrees := sample(t, "degrees.gpkg")
	is(t, "too much to reproject", importTiles(discardAt{}, bytes.NewReader(degrees), int64(len(degrees)), 1), errManyWarped)
	is(t, "a large layer", f.Takes("x.kml", 9<<20), ErrNotMap)
	if left, _ := os.ReadDir(f.dir); len(left) != 0 {
		t.Errorf("left: %v", left)
	}
}

func TestOnlyConvertedLayersAreServed(t *testing.T) {
	f := folder(t)
	m, err := add(f, "Way.GPX", "", []byte(`<gpx><wpt lat="48" lon="11"/></gpx>`))
	if err != nil || m.Name != "Way.geojson" || m.Kind != "layer" || m.Bounds != [4]float64{11, 48, 11, 48} {
		t.Fatalf("%+v, %v", m, err)
	}
	is(t, "copy", os.WriteFile(f.path("other.geojson"), []byte(`{}`), 0o600), nil)
	_, _, err = f.Open("other.geojson")
	is(t, "copied by hand", err, ErrNotMap)
}

type discardAt struct{}

func (discardAt) WriteAt(p []byte, _ int64) (int, error) { return len(p), nil }

func FuzzImportTiles(f *testing.F) {
	for _, name := range []string{"flat.mbtiles", "joined.mbtiles", "shallow.mbtiles", "web.gpkg", "degrees.gpkg"} {
		f.Add(sample(f, name))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if err := importError(importTiles(discardAt{}, bytes.NewReader(data), int64(len(data)), 2)); err != nil && !errors.Is(err, ErrNotMap) {
			t.Fatal(err)
		}
	})
}
