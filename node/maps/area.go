package maps

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// An area is a rectangle in degrees or in the units of a projection.
type area struct{ west, south, east, north float64 }

// everywhere stands for the area of a file that declares none.
var everywhere = area{math.Inf(-1), math.Inf(-1), math.Inf(1), math.Inf(1)}

// hasSize is false for an empty area, and if an edge is NaN.
func (a area) hasSize() bool { return a.west < a.east && a.south < a.north }

func (a area) overlaps(b area) bool {
	return a.west < b.east && b.west < a.east && a.south < b.north && b.south < a.north
}

// parseBounds reads the "west,south,east,north" of MBTiles. Anything else declares no area.
func parseBounds(text string) area {
	var edges []float64
	for _, field := range strings.SplitN(strings.Trim(text, "[] "), ",", 4) {
		if v, err := strconv.ParseFloat(strings.TrimSpace(field), 64); err == nil && math.Abs(v) <= 360 {
			edges = append(edges, v)
		}
	}
	if len(edges) != 4 {
		return everywhere
	}
	a := area{edges[0], min(edges[1], edges[3]), edges[2], max(edges[1], edges[3])}
	if a.west > a.east || a.west < -180 || a.east > 180 { // across the antimeridian
		a.west, a.east = -180, 180
	}
	if !a.hasSize() {
		return everywhere
	}
	return a
}

// degrees returns the area of a Web Mercator tile.
func (t tileAddress) degrees() area {
	side := math.Ldexp(1, -t.z)
	x, y := float64(t.x)*side, float64(t.y)*side
	return area{x*360 - 180, latitude(y+side) * 180 / math.Pi, (x+side)*360 - 180, latitude(y) * 180 / math.Pi}
}

// A placement counts, for each zoom level that has tiles, those in the area that the file declares.
// Exporters add margins and world-wide overviews, so only a level with none is a contradiction.
type placement map[int]int

func (p placement) add(zoom int, inside bool) {
	n := p[zoom]
	if inside {
		n++
	}
	p[zoom] = n
}

func (p placement) total() (n int) {
	for _, inside := range p {
		n += inside
	}
	return n
}

func (p placement) check() error {
	for _, zoom := range slices.Sorted(maps.Keys(p)) {
		if p[zoom] == 0 {
			return unusableError(fmt.Sprintf("its tiles of zoom level %d lie outside the area that it declares: correct its bounds, or export it again", zoom))
		}
	}
	return nil
}
