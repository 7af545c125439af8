package maps

import (
	"fmt"
	"math"
	"strings"

	"outrider/node/maps/internal/sqlite"
)

const (
	equator     = 2 * math.Pi * 6378137 // metres
	webMercator = 3857
	maxPyramids = 64
	maxLevels   = 64
)

// A pyramid is a tile table of a GeoPackage. Lengths are in the units of its projection.
type pyramid struct {
	tiles     *sqlite.Table
	epsg      int
	left, top float64
	levels    map[int]level
}

// A level gives the size of the tiles at one zoom level.
type level struct {
	width, height float64
	pixels        int // width in pixels
}

// importGeoPackage merges all tile tables into one map.
func importGeoPackage(db *sqlite.DB, w *tileWriter, warper *warper) error {
	found := 0
	err := db.Table("gpkg_contents").Scan(func(r sqlite.Row) error {
		if r.Text("data_type") != "tiles" {
			return nil
		}
		found++
		if found > maxPyramids {
			return unusableError("it has more than 64 tile tables")
		}
		p, err := readPyramid(db, r.Text("table_name"))
		if err != nil {
			return err
		}
		origins, aligned := p.onWebGrid()
		if !aligned {
			return warper.warp(p)
		}
		return copyTiles(w, p.tiles, func(r sqlite.Row, at extent) {
			if o, ok := origins[r.Int("zoom_level")]; ok {
				w.place(o.z, o.x+r.Int("tile_column"), o.y+r.Int("tile_row"), at)
			}
		})
	})
	if err == nil && found == 0 {
		return unusableError("this GeoPackage has no raster tiles: export its features as GeoJSON or KML")
	}
	return err
}

func where(t *sqlite.Table, column, value string, visit func(sqlite.Row)) error {
	return t.Scan(func(r sqlite.Row) error {
		if strings.EqualFold(r.Text(column), value) {
			visit(r)
		}
		return nil
	})
}

func readPyramid(db *sqlite.DB, name string) (pyramid, error) {
	p := pyramid{tiles: db.Table(name), levels: map[int]level{}}
	var srs string
	var right, bottom float64
	err := where(db.Table("gpkg_tile_matrix_set"), "table_name", name, func(r sqlite.Row) {
		srs = r.Text("srs_id")
		p.left = r.Float("min_x")
		p.top = r.Float("max_y")
		right = r.Float("max_x")
		bottom = r.Float("min_y")
	})
	if err == nil {
		err = where(db.Table("gpkg_spatial_ref_sys"), "srs_id", srs, func(r sqlite.Row) { p.epsg = r.Int("organization_coordsys_id") })
	}
	if err == nil {
		err = where(db.Table("gpkg_tile_matrix"), "table_name", name, func(r sqlite.Row) {
			l := level{(right - p.left) / r.Float("matrix_width"), (p.top - bottom) / r.Float("matrix_height"), r.Int("tile_width")}
			if min(l.width, l.height) > 0 && max(l.width, l.height) < 8*equator && l.pixels > 0 && len(p.levels) < maxLevels {
				p.levels[r.Int("zoom_level")] = l
			}
		})
	}
	if _, known := projections[p.epsg]; err == nil && !known {
		err = unusableError(fmt.Sprintf("its projection is EPSG:%d: export it in EPSG:3857, 3395 or 4326", p.epsg))
	}
	return p, err
}

type tileAddress struct{ z, x, y int }

// onWebGrid returns the Web Mercator address of each level's first tile, and whether all levels
// align with that grid.
func (p pyramid) onWebGrid() (map[int]tileAddress, bool) {
	origins, aligned := map[int]tileAddress{}, p.epsg == webMercator
	whole := func(v, within float64) int {
		aligned = aligned && math.Abs(v-math.Round(v)) < within
		return int(math.Round(v))
	}
	for n, l := range p.levels {
		z := whole(math.Log2(equator/l.width), 1e-5)
		zDown, side := whole(math.Log2(equator/l.height), 1e-5), math.Ldexp(equator, -z)
		origins[n] = tileAddress{z, whole((equator/2+p.left)/side, 1./256), whole((equator/2-p.top)/side, 1./256)}
		aligned = aligned && z == zDown && z >= 0
	}
	return origins, aligned
}
