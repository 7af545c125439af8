package position

import (
	"fmt"
	"math"
	"strings"
)

// South of 80° S and north of 84° N, MGRS uses the Universal Polar Stereographic grid (UPS,
// NGA.STND.0037).
const (
	upsScale = 0.994
	upsFalse = 2_000_000.0 // false easting and northing, in metres

	// The letters of the 100 km squares at the poles, from DMA TM 8358.1.
	polarColumnsWest = "JKLPQRSTUXYZ" // A and Y: eastings below 2,000 km
	polarColumnsEast = "ABCFGHJKLPQR" // B and Z
	polarRowsNorth   = "ABCDEFGHJKLMNP"
	polarRowsSouth   = "ABCDEFGHJKLMNPQRSTUVWXYZ"
)

var upsRadius = 2 * axis / math.Sqrt(math.Pow(1+eccentricity, 1+eccentricity)*math.Pow(1-eccentricity, 1-eccentricity))

// polarGrid converts degrees to a UPS easting and northing in metres.
func polarGrid(lat, lon float64) (x, y float64) {
	taup := conformal(math.Tan(math.Abs(lat) * math.Pi / 180))
	t := 0.0 // tangent of half the angle from the pole
	if math.Abs(lat) < 90 {
		t = 1 / (taup + math.Hypot(1, taup))
	}
	rho, l := upsScale*upsRadius*t, lon*math.Pi/180
	if lat > 0 {
		return upsFalse + rho*math.Sin(l), upsFalse - rho*math.Cos(l)
	}
	return upsFalse + rho*math.Sin(l), upsFalse + rho*math.Cos(l)
}

// fromPolarGrid is the inverse of polarGrid. north selects the pole.
func fromPolarGrid(x, y float64, north bool) (lat, lon float64) {
	dx, dy := x-upsFalse, y-upsFalse
	t := math.Hypot(dx, dy) / (upsScale * upsRadius)
	lat = 90
	if t > 0 {
		lat = math.Atan(geographic((1/t-t)/2)) * 180 / math.Pi
		if north {
			dy = -dy
		}
		lon = math.Remainder(math.Atan2(dx, dy)*180/math.Pi, 360)
	}
	if !north {
		lat = -lat
	}
	return lat, lon
}

// polarMGRS returns the MGRS reference of a polar position, to one metre.
func polarMGRS(lat, lon float64) string {
	x, y := polarGrid(lat, lon)
	x, y = x+onLine, y+onLine
	east, north := x >= upsFalse, lat > 0
	letter := map[[2]bool]string{{false, false}: "A", {true, false}: "B", {false, true}: "Y", {true, true}: "Z"}[[2]bool{east, north}]
	columns, firstColumn := polarColumnsWest, 8
	if east {
		columns, firstColumn = polarColumnsEast, 20
	}
	rows, firstRow := polarRowsSouth, 8
	if north {
		rows, firstRow = polarRowsNorth, 13
	}
	return fmt.Sprintf("%s %c%c %05d %05d", letter, columns[int(x/square)-firstColumn], rows[int(y/square)-firstRow],
		int(math.Mod(x, square)), int(math.Mod(y, square)))
}

// parsePolar converts a polar MGRS reference to degrees. letters are its three letters, and dx
// and dy the offsets in metres within that square.
func parsePolar(letters string, dx, dy float64) (lat, lon float64, ok bool) {
	north, east := letters[0] >= 'Y', letters[0] == 'B' || letters[0] == 'Z'
	columns, firstColumn := polarColumnsWest, 8
	if east {
		columns, firstColumn = polarColumnsEast, 20
	}
	rows, firstRow := polarRowsSouth, 8
	if north {
		rows, firstRow = polarRowsNorth, 13
	}
	column, row := strings.IndexByte(columns, letters[1]), strings.IndexByte(rows, letters[2])
	if column < 0 || row < 0 {
		return 0, 0, false
	}
	lat, lon = fromPolarGrid(float64(column+firstColumn)*square+dx, float64(row+firstRow)*square+dy, north)
	return lat, lon, lat >= 83 || lat <= -79
}
