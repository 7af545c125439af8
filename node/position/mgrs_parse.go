package position

import (
	"errors"
	"math"
	"strconv"
	"strings"

	"outrider/mesh/lazyregexp"
)

// ErrNotMGRS means that a text names no square of the MGRS grid.
var ErrNotMGRS = errors.New("position: not an MGRS reference, like 32U PU 91349 35012")

// beta holds the coefficients of the inverse of alpha's series (Krüger 1912, to order 4).
var beta = [4]float64{
	third/2 - 2*third*third/3 + 37*third*third*third/96 - third*third*third*third/360,
	third*third/48 + third*third*third/15 - 437*third*third*third*third/1440,
	17*third*third*third/480 - 37*third*third*third*third/840,
	4397 * third * third * third * third / 161280,
}

// reference matches zone, band, column, row and digits, without spaces. Near a pole, one letter
// replaces zone and band.
var reference = lazyregexp.New(`^(?:(0?[1-9]|[1-5][0-9]|60)([C-HJ-NP-X])|([ABYZ]))([A-HJ-NP-Z])([A-HJ-NP-Z])((?:[0-9]{2}){0,5})$`)

// maxReference limits the input's length. A reference has 15 characters, plus spaces.
const maxReference = 64

// ParseMGRS parses a grid reference, with or without spaces. It returns the centre of the
// square in degrees of WGS 84, and the square's side in metres, from 1 to 100,000. The
// reference may use the grid of a neighbouring zone, because maps show both grids near a zone's
// edge, and a military unit keeps to one of them. The error is OddDigits if the two numbers
// differ in length, and otherwise ErrNotMGRS.
func ParseMGRS(text string) (lat, lon, size float64, err error) {
	if len(text) > maxReference {
		return 0, 0, 0, ErrNotMGRS
	}
	text = strings.ToUpper(strings.Join(strings.Fields(text), " "))
	if g := digitGroups().FindStringSubmatch(text); g != nil && len(g[1]) != len(g[2]) {
		return 0, 0, 0, OddDigits // concatenated, they would name another place
	}
	m := reference().FindStringSubmatch(strings.ReplaceAll(text, " ", ""))
	if m == nil {
		return 0, 0, 0, ErrNotMGRS
	}
	half := len(m[6]) / 2
	size = math.Pow10(5 - half)
	east, north := middle(m[6][:half], size), middle(m[6][half:], size)
	var ok bool
	if m[3] != "" {
		lat, lon, ok = parsePolar(m[3]+m[4]+m[5], east, north)
	} else {
		zone, _ := strconv.Atoi(m[1])
		lat, lon, ok = inZone(zone, m[2], m[4], m[5], east, north, size)
	}
	if !ok {
		return 0, 0, 0, ErrNotMGRS
	}
	return lat, lon, size, nil
}

// inZone finds a place in a zone's grid, from the letters of its reference.
func inZone(zone int, band, column, row string, east, north, size float64) (lat, lon float64, ok bool) {
	c, r := strings.Index(columns[(zone-1)%3], column), strings.Index(rows, row)
	if c < 0 || r < 0 || band == "X" && (zone == 32 || zone == 34 || zone == 36) { // Svalbard has no such zones
		return 0, 0, false
	}
	return inBand(UTM{
		Zone: zone, South: band < "N",
		Easting: float64(c+1)*square + east, Northing: float64((r-rowShift(zone)+len(rows))%len(rows))*square + north,
	}, strings.Index(bands, band), size)
}

// middle returns the centre of the square that digits name, in metres within its 100 km square.
func middle(digits string, size float64) float64 {
	n, _ := strconv.Atoi(digits) // no digits mean the whole square
	return float64(n)*size + size/2
}

// inBand resolves the northing, whose row letters repeat every 2,000 km, to the one within the
// latitude band. A square on a band's edge may extend beyond it by its own size.
func inBand(u UTM, band int, size float64) (lat, lon float64, ok bool) {
	low := float64(8*band - 80)
	high := low + 8
	if band == len(bands)-1 {
		high = 84
	}
	slack := math.Max(0.02, size/square*1.2)
	for range 5 {
		lat, lon = u.degrees()
		if lat >= low-slack && lat < high+slack {
			return lat, lon, true
		}
		u.Northing += float64(len(rows)) * square
	}
	return 0, 0, false
}

// degrees is the inverse of ToUTM.
func (u UTM) degrees() (lat, lon float64) {
	north := u.Northing
	if u.South {
		north -= falseNorthing
	}
	xi1, eta1 := north/(utmScale*rectifying), (u.Easting-falseEasting)/(utmScale*rectifying)
	xi, eta := xi1, eta1
	for i, b := range beta {
		k := float64(2 * (i + 1))
		xi -= b * math.Sin(k*xi1) * math.Cosh(k*eta1)
		eta -= b * math.Cos(k*xi1) * math.Sinh(k*eta1)
	}
	tau := geographic(math.Sin(xi) / math.Hypot(math.Sinh(eta), math.Cos(xi)))
	lon = math.Atan2(math.Sinh(eta), math.Cos(xi))*180/math.Pi + float64(6*u.Zone-183)
	return math.Atan(tau) * 180 / math.Pi, math.Remainder(lon, 360)
}

// geographic inverts conformal by Newton's method. Three steps suffice.
func geographic(want float64) float64 {
	const ee = 1 - flattening*(2-flattening) // 1 - e²
	tau := want
	for range 7 {
		have := conformal(tau)
		step := (want - have) / math.Hypot(1, have) * (1 + ee*tau*tau) / (ee * math.Hypot(1, tau))
		tau += step
		if math.Abs(step) < 1e-14*math.Max(1, math.Abs(tau)) {
			break
		}
	}
	return tau
}
