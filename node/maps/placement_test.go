package maps

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
)

const (
	metadataTable = "CREATE TABLE metadata (name, value);"
	tilesTable    = "CREATE TABLE tiles (zoom_level, tile_column, tile_row, tile_data);"
	munich        = "INSERT INTO metadata VALUES ('bounds', '11.25,48.0,11.6,48.2');"
	xyzKey        = "INSERT INTO metadata VALUES ('scheme', 'xyz');"
	fromSouth     = "INSERT INTO tiles VALUES (10, 544, 668, x'89504e47');"
	fromNorth     = "INSERT INTO tiles VALUES (10, 544, 355, x'89504e47');"
	flatTables    = metadataTable + tilesTable
	joinedTables  = `CREATE TABLE map (zoom_level, tile_column, tile_row, tile_id TEXT); CREATE TABLE images (tile_id TEXT UNIQUE, tile_data);
		CREATE VIEW tiles AS SELECT zoom_level, tile_column, tile_row, tile_data FROM map JOIN images USING (tile_id);`
	packageTables = `CREATE TABLE gpkg_spatial_ref_sys (srs_id, organization_coordsys_id); INSERT INTO gpkg_spatial_ref_sys VALUES (1, 3857), (2, 4326);
		CREATE TABLE gpkg_contents (table_name, data_type, srs_id, min_x, min_y, max_x, max_y);
		CREATE TABLE gpkg_tile_matrix_set (table_name, srs_id, min_x, min_y, max_x, max_y);
		CREATE TABLE gpkg_tile_matrix (table_name, zoom_level, matrix_width, matrix_height, tile_width, tile_height, pixel_x_size, pixel_y_size);`
	// A GeoPackage of Munich on the grid of web maps, with a rounded pixel size. It lacks the table "a b".
	webPackage = packageTables + `INSERT INTO gpkg_contents VALUES ('a b', 'tiles', 1, 1253000, 6110000, 1290000, 6140000);
		INSERT INTO gpkg_tile_matrix_set VALUES ('a b', 1, -20037508.342789, -20037508.342789, 20037508.342789, 20037508.342789);
		INSERT INTO gpkg_tile_matrix VALUES ('a b', 10, 1024, 1024, 256, 256, 152.87, 152.87);`
	packageView = `CREATE VIEW "a b" (zoom_level, tile_column, tile_row, tile_data) AS `
	tilesView   = "CREATE VIEW tiles (zoom_level, tile_column, tile_row, tile_data) AS "
)

// numbers returns SQL for a table n of the numbers i from 0 to count-1.
func numbers(count int) string {
	return fmt.Sprintf("CREATE TABLE n AS WITH RECURSIVE c(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM c LIMIT %d) SELECT i FROM c;", count)
}

func openDatabase(tb testing.TB, script string) (*sqlite3.Conn, string) {
	tb.Helper()
	path := filepath.Join(tb.TempDir(), "map.mbtiles")
	conn, err := sqlite3.Open(path)
	if err == nil {
		err = conn.Exec("PRAGMA synchronous = OFF;" + script)
	}
	if err != nil {
		tb.Fatal(err)
	}
	return conn, path
}

func database(tb testing.TB, script string) []byte {
	tb.Helper()
	conn, path := openDatabase(tb, script)
	closed := conn.Close()
	data, err := os.ReadFile(path)
	if err := errors.Join(closed, err); err != nil {
		tb.Fatal(err)
	}
	return data
}

func TestEveryLayoutPutsMunichInItsPlace(t *testing.T) {
	for name, script := range map[string]string{
		"no bounds":             flatTables + fromSouth,
		"empty bounds":          flatTables + fromSouth + "INSERT INTO metadata VALUES ('bounds', '0,0,0,0')",
		"a wrong xyz key":       flatTables + munich + xyzKey + fromSouth,
		"a right xyz key":       flatTables + munich + xyzKey + fromNorth,
		"a missing xyz key":     flatTables + munich + fromNorth,
		"UTF-16":                "PRAGMA encoding = 'UTF-16';" + flatTables + munich + fromNorth,
		"a closed log":          "PRAGMA journal_mode = WAL;" + flatTables + munich + fromSouth,
		"a view that computes":  tilesView + "SELECT 10, 544, pow(2, 10) - 1 - 355, x'89504e47'",
		"a GeoPackage's view":   webPackage + packageView + "SELECT 10, 544, 355, x'89504e47'",
		"a GeoPackage of tiles": strings.ReplaceAll(webPackage, "a b", "tiles") + flatTables + fromNorth,
		"both formats": webPackage + metadataTable + munich + joinedTables + "INSERT INTO map VALUES (10, 544, 668, 'a'); INSERT INTO images VALUES ('a', x'89504e47');" +
			packageView + "SELECT zoom_level, tile_column, (1 << zoom_level) - 1 - tile_row, tile_data FROM tiles",
	} {
		m, err := add(folder(t), "x.mbtiles", "", database(t, script))
		if got, want := fmt.Sprintf("%.2f", m.Bounds), "[11.25 47.99 11.60 48.22]"; err != nil || got != want {
			t.Errorf("%s: bounds = %s, %v; want %s", name, got, err, want)
		}
	}
}

func TestDoubtfulAndHostileDatabasesAreRefused(t *testing.T) {
	for script, want := range map[string]string{
		flatTables + xyzKey + fromSouth: "scheme=xyz",
		flatTables + munich + fromSouth + "INSERT INTO tiles VALUES (11, 544, 668, x'89504e47')": "zoom level 11 lie outside",
		flatTables + fromSouth + "INSERT INTO metadata VALUES ('crs', 'EPSG:4326')":              "not Web Mercator",
		webPackage + packageView + "SELECT 10, 544, 668, x'89504e47'":                            "zoom level 10 lie outside",
		webPackage + packageView + "SELECT 9, 272, 177, x'89504e47'":                             "where its tiles of zoom level 9 lie",
		webPackage: "lacks a table",
		tilesTable + "INSERT INTO tiles VALUES (0, 0, 0, zeroblob(9 << 20))":                                                "8 MiB",
		tilesView + "SELECT 0, 0, 0, randomblob(8000000)":                                                                   "not supported",
		tilesView + "WITH RECURSIVE c(i) AS (SELECT 0 UNION ALL SELECT i FROM c) SELECT i, i, i, i FROM c":                  "not supported",
		numbers(1000) + tilesView + "SELECT 0, 0, 0, 0 FROM n a, n b, n c WHERE a.i + b.i + c.i < 0":                        "too costly",
		numbers(100) + "CREATE TABLE b AS SELECT zeroblob(1 << 20) d;" + tilesView + "SELECT DISTINCT 7, i, 0, d FROM n, b": "too costly",
	} {
		if _, err := add(folder(t), "x.mbtiles", "", database(t, script)); !errors.Is(err, ErrNotMap) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", script, err, want)
		}
	}
}

func TestRepeatedTilesAreStoredOnce(t *testing.T) {
	f := folder(t)
	m, err := add(f, "sea.mbtiles", "", database(t, joinedTables+numbers(100)+
		"INSERT INTO map SELECT 7, i, 0, 'a' FROM n; INSERT INTO images VALUES ('a', CAST(x'89504e47' || zeroblob(49996) AS BLOB))"))
	if err != nil || m.Size > 100_000 {
		t.Fatalf("size = %d, %v; want less than two tiles", m.Size, err)
	}
	if got := len(storedTile(t, f, m.Name, 7, 99, 127)); got != 50_000 {
		t.Errorf("the last tile has %d bytes, want 50000", got)
	}
}

func TestADatabaseIsRefusedWhileItsLogIsOpen(t *testing.T) {
	for _, writing := range []string{"PRAGMA journal_mode = WAL;", "PRAGMA journal_mode = PERSIST; BEGIN;"} {
		conn, path := openDatabase(t, flatTables+writing+fromSouth)
		file, err := os.Open(path)
		is(t, "open", err, nil)
		defer file.Close()
		info, err := file.Stat()
		is(t, "stat", err, nil)
		is(t, writing, Check(path, file, info.Size()), errOpenLog)
		is(t, "close", conn.Close(), nil)
		is(t, "closed after "+writing, Check(path, file, info.Size()), nil)
	}
}

// copyWhileOpen returns the main file of a database whose last changes are only in its log.
func copyWhileOpen(t *testing.T, saved, logged string) []byte {
	t.Helper()
	conn, path := openDatabase(t, saved+"PRAGMA journal_mode = WAL;"+logged)
	data, err := os.ReadFile(path)
	is(t, "copy", errors.Join(err, conn.Close()), nil)
	return data
}

func TestACopyWithoutItsLogIsRefusedWithTheCause(t *testing.T) {
	whole := database(t, "PRAGMA journal_mode = WAL;"+flatTables+fromSouth)
	for name, data := range map[string][]byte{
		"no tables":         copyWhileOpen(t, "", flatTables+fromSouth),
		"no tiles":          copyWhileOpen(t, flatTables+munich, fromSouth),
		"no contents":       copyWhileOpen(t, packageTables, tilesTable),
		"no tile table":     copyWhileOpen(t, webPackage, packageView+"SELECT 10, 544, 355, x'89504e47'"),
		"half a checkpoint": whole[:len(whole)-4096],
	} {
		if _, err := add(folder(t), "x.mbtiles", "", data); !errors.Is(err, ErrNotMap) || !strings.Contains(err.Error(), "-wal file") {
			t.Errorf("%s: %v, want a refusal that names the -wal file", name, err)
		}
	}
	if _, err := add(folder(t), "x.mbtiles", "", database(t, flatTables)); err == nil || strings.Contains(err.Error(), "-wal") {
		t.Errorf("an empty map in another mode: %v, want a refusal that names no log", err)
	}
}

// This is why such a copy cannot be refused.
func TestACopyWithoutItsLastTilesEqualsAClosedFile(t *testing.T) {
	const saved = flatTables + munich + fromSouth
	if !bytes.Equal(copyWhileOpen(t, saved, fromNorth), database(t, saved+"PRAGMA journal_mode = WAL;")) {
		t.Error("the copy differs from a closed file, want the same bytes")
	}
}

// GDAL keeps the matrix's corner for an overview of any factor, and rounds its number of tiles down.
func TestALandmarkKeepsItsPlaceInEveryOverview(t *testing.T) {
	const pixel, side = 1e-4, 16 * 256 * 1e-4 // degrees
	random := rand.New(rand.NewPCG(1, 1))
	for _, factor := range []int{2, 3, 5, 9} {
		left, top := random.Float64()*340-170, random.Float64()*120-60
		x, y, size := 20+random.IntN(200), 20+random.IntN(200), pixel*float64(factor)
		sheet := image.NewGray(image.Rect(0, 0, 256, 256))
		for i := range 25 {
			sheet.SetGray(x-2+i%5, y-2+i/5, color.Gray{255})
		}
		var tile bytes.Buffer
		is(t, "encode", png.Encode(&tile, sheet), nil)
		extent := fmt.Sprintf("2, %v, %v, %v, %v", left, top-side, left+side, top)
		f := folder(t)
		m, err := add(f, "x.gpkg", "", database(t, packageTables+tilesTable+fmt.Sprintf(`INSERT INTO tiles VALUES (0, 1, 1, x'%x');
			INSERT INTO gpkg_contents VALUES ('tiles', 'tiles', %[2]s); INSERT INTO gpkg_tile_matrix_set VALUES ('tiles', %[2]s);
			INSERT INTO gpkg_tile_matrix VALUES ('tiles', 0, %[3]d, %[3]d, 256, 256, %[4]v, %[4]v)`, tile.Bytes(), extent, 16/factor, size)))
		is(t, "add", err, nil)
		lon, lat := left+(256.5+float64(x))*size, top-(256.5+float64(y))*size
		x = int(math.Ldexp((lon+180)/360, m.MaxZoom+8))
		y = int(math.Ldexp(1-math.Asinh(math.Tan(lat*math.Pi/180))/math.Pi, m.MaxZoom+7))
		img, _, err := image.Decode(bytes.NewReader(storedTile(t, f, m.Name, m.MaxZoom, x/256, y/256)))
		is(t, "decode", err, nil)
		if red, _, _, _ := img.At(x%256, y%256).RGBA(); red < 0x8000 {
			t.Errorf("factor %d: brightness at the landmark = %#x, want white", factor, red)
		}
	}
}

func FuzzParseBounds(f *testing.F) {
	f.Add("170, -20, -170, -10")
	f.Fuzz(func(t *testing.T, text string) {
		if a := parseBounds(text); !a.hasSize() {
			t.Errorf("area = %v, want one with a size", a)
		}
	})
}

// BenchmarkLargestImport imports as many tiles as are allowed through a view, and reports the
// process's peak resident memory.
func BenchmarkLargestImport(b *testing.B) {
	conn, path := openDatabase(b, joinedTables+numbers(maxImported)+
		"INSERT INTO map SELECT 10, i / 1000, i % 1000, i FROM n; INSERT INTO images SELECT i, CAST(x'89504e47' || i AS BLOB) FROM n")
	closed := conn.Close()
	file, err := os.Open(path)
	if err := errors.Join(closed, err); err != nil {
		b.Fatal(err)
	}
	defer file.Close()
	size, _ := file.Seek(0, 2)
	for b.Loop() {
		if err := importTiles(discardAt{}, file, size, 0); err != nil {
			b.Fatal(err)
		}
	}
	status, _ := os.ReadFile("/proc/self/status")
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	var kB float64
	if _, err := fmt.Sscan(peak, &kB); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(kB/1024, "peak-MiB")
}
