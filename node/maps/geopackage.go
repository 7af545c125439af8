package maps

import (
	"fmt"
	"math"
	"slices"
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
	tiles     tileTable
	epsg      int
	left, top float64
	declared  area
	levels    map[int]level
}

// A level gives the size of the tiles at one zoom level.
type level struct {
	width, height float64
	pixels        int // width in pixels
}

// A content is a row of gpkg_contents.
type content struct {
	table, srs string
	declared   area
}

func areaOf(r sqlite.Row) area {
	return area{r.Float("min_x"), r.Float("min_y"), r.Float("max_x"), r.Float("max_y")}
}

// importGeoPackage merges all tile tables into one map.
func importGeoPackage(db *sqlite.DB, w *tileWriter, warper *warper) error {
	var contents []content
	err := db.Each("SELECT * FROM gpkg_contents WHERE data_type = 'tiles'", func(r sqlite.Row) error {
		if len(contents) == maxPyramids || len(r.Bytes("table_name"))+len(r.Bytes("srs_id")) > 1000 {
			return unusableError("it has more than 64 tile tables, or a table's name has more than 1,000 bytes")
		}
		contents = append(contents, content{r.Text("table_name"), r.Text("srs_id"), areaOf(r)})
		return nil
	})
	ownsTiles := slices.ContainsFunc(contents, func(c content) bool { return strings.EqualFold(c.table, "tiles") })
	switch {
	case err != nil:
		return err
	case !ownsTiles && db.Has("tiles") && db.Has("metadata"): // MapTiler writes both formats into one file
		return importMBTiles(db, w)
	case len(contents) == 0:
		return unusableError("this GeoPackage has no raster tiles: export its features as GeoJSON or KML")
	}
	for _, c := range contents {
		if err := importPyramid(db, c, w, warper); err != nil {
			return err
		}
	}
	return nil
}

func importPyramid(db *sqlite.DB, c content, w *tileWriter, warper *warper) error {
	p, err := readPyramid(db, c)
	if err != nil {
		return err
	}
	n, err := p.checkPlacement()
	if err != nil {
		return err
	}
	origins, aligned := p.onWebGrid()
	if !aligned {
		return warper.warp(p)
	}
	return p.tiles.copyTo(w, n, func(at tileAddress) tileAddress {
		o := origins[at.z]
		return tileAddress{o.z, o.x + at.x, o.y + at.y}
	})
}

// checkPlacement compares every level with the declared area, and returns the number of tiles.
func (p pyramid) checkPlacement() (int64, error) {
	placed := placement{}
	edge := projections[p.epsg].around / 2
	n, err := p.tiles.addresses(func(at tileAddress) error {
		l, ok := p.levels[at.z]
		if !ok || at.x < 0 || at.y < 0 {
			return unusableError(fmt.Sprintf("it does not say where its tiles of zoom level %d lie: export it again", at.z))
		}
		west, north := p.left+float64(at.x)*l.width, p.top-float64(at.y)*l.height
		inside := p.declared.overlaps(area{west, north - l.height, west + l.width, north})
		if inside && (west > edge || west+l.width < -edge) {
			return unusableError("it reaches beyond 180 degrees of longitude: export each side as a map of its own")
		}
		placed.add(at.z, inside)
		return nil
	})
	if err != nil {
		return 0, err
	}
	return n, placed.check()
}

func readPyramid(db *sqlite.DB, c content) (pyramid, error) {
	p := pyramid{tiles: tileTable{db, sqlite.Quote(c.table)}, levels: map[int]level{}}
	var matrix area
	const matrixSet = `SELECT m.*, organization_coordsys_id FROM gpkg_tile_matrix_set m JOIN gpkg_spatial_ref_sys USING (srs_id)
		WHERE table_name = ? COLLATE NOCASE LIMIT 1`
	err := db.Each(matrixSet, func(r sqlite.Row) error {
		matrix = areaOf(r)
		p.epsg = r.Int("organization_coordsys_id")
		p.declared = matrix
		if c.declared.hasSize() && c.srs == r.Text("srs_id") {
			p.declared = c.declared
		}
		return nil
	}, c.table)
	if err != nil {
		return p, err
	}
	if _, known := projections[p.epsg]; !known {
		return p, unusableError(fmt.Sprintf("its projection is EPSG:%d: export it in EPSG:3857, 3395 or 4326", p.epsg))
	}
	p.left, p.top = matrix.west, matrix.north
	err = db.Each(fmt.Sprint("SELECT * FROM gpkg_tile_matrix WHERE table_name = ? COLLATE NOCASE LIMIT ", maxLevels), func(r sqlite.Row) error {
		l := level{
			width:  tileSide(r.Float("pixel_x_size")*r.Float("tile_width"), (matrix.east-matrix.west)/r.Float("matrix_width")),
			height: tileSide(r.Float("pixel_y_size")*r.Float("tile_height"), (matrix.north-matrix.south)/r.Float("matrix_height")),
			pixels: r.Int("tile_width"),
		}
		if min(l.width, l.height) > 0 && max(l.width, l.height) < 8*equator && l.pixels > 0 {
			p.levels[r.Int("zoom_level")] = l
		}
		return nil
	}, c.table)
	return p, err
}

// tileSide chooses between a file's two statements of a tile's size. They differ for GDAL's
// overviews whose factor is no power of two, and there the pixel size is right. Where they nearly
// agree, the pixel size may be rounded, and its error would add up over the matrix.
func tileSide(byPixels, byMatrix float64) float64 {
	if !(byPixels > 0) || math.Abs(byPixels/byMatrix-1) < 1e-3 {
		return byMatrix
	}
	return byPixels
}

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
