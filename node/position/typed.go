package position

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"outrider/mesh/lazyregexp"
)

// A Place is a position parsed from typed text.
type Place struct {
	Lat, Lon float64 // degrees of WGS 84
	Size     float64 // side of the square that a grid reference names, metres; 0 for degrees
	Ost      bool    // the letter O was read as Ost, German for east
}

// Unclear is the reason why a text names no place, or more than one. The web app uses the same values.
type Unclear string

// The reasons.
const (
	NoPlace     Unclear = "none"
	LetterO     Unclear = "letter-o"
	CommaTwice  Unclear = "comma"
	NoZone      Unclear = "zone"
	OddDigits   Unclear = "digits"
	OutOfRange  Unclear = "range"
	SixtyOrMore Unclear = "minutes"
	SignAndSide Unclear = "sign"
	OneLetter   Unclear = "letter"
)

var reasons = map[Unclear]string{
	NoPlace:     "want degrees like 48.13743 11.57549 or N 48° 08.246' E 011° 34.529', or an MGRS reference like 32U PU 91611 34783",
	LetterO:     "O is west in Spanish, French, Italian and Portuguese, and east in German: write W or E",
	CommaTwice:  "it can be read in two ways, because the comma can be a decimal separator: use decimal points, like 48.5 11.5",
	NoZone:      "the reference has no zone: put it in front, like 32U PU 916 347",
	OddDigits:   "a reference has as many digits for east as for north, like 32U PU 916 347",
	OutOfRange:  "latitude comes first and ends at 90, longitude ends at 180",
	SixtyOrMore: "minutes and seconds end before 60",
	SignAndSide: "it has a minus sign and a letter: use one of them",
	OneLetter:   "only one of the two numbers has a letter: give both, like 48.5N 11.5E",
}

func (u Unclear) Error() string { return "position: " + reasons[u] }

// Parse parses a position as people write it: a grid reference, or degrees with optional minutes
// and seconds, hemisphere letters before or after, and decimal points or commas. If german is true,
// O means east; otherwise it fails with LetterO. Every error is an Unclear.
func Parse(text string, german bool) (Place, error) {
	if len(text) > 200 {
		return Place{}, NoPlace
	}
	text = plainSigns(text)
	if p, ok, err := grid(text); ok {
		return p, err
	}
	t, err := tokens(text)
	if err != nil {
		return Place{}, err
	}
	return t.place(german)
}

var signs = strings.NewReplacer("\u2212", "-", "\u2010", "-", "\u2011", "-", "\u2012", "-", "\u2013", "-", "\u2014", "-",
	"\u00ba", "°", "\u02da", "°", "\u2032", "'", "\u2018", "'", "\u2019", "'", "\u02b9", "'", "\u00b4", "'", "`", "'",
	"\u2033", `"`, "\u201c", `"`, "\u201d", `"`, "\u201e", `"`, "\u02ba", `"`, "''", `"`)

var (
	sides = []struct {
		word func() *regexp.Regexp
		side string
	}{
		{lazyregexp.New(`\b(?:LATITUDE|LAT|GEO)\b[.:=]?`), " "}, {lazyregexp.New(`\b(?:LONGITUDE|LONG|LON|LNG)\b[.:=]?`), " ; "},
		{lazyregexp.New(`\b(?:NORTH|NORTE|NORD)\b`), "N"}, {lazyregexp.New(`\b(?:SOUTH|SUD|SUR|SUL)\b`), "S"},
		{lazyregexp.New(`\b(?:EAST|ESTE|LESTE|EST|OST)\b`), "E"}, {lazyregexp.New(`\b(?:WEST|OUEST|OESTE|OVEST)\b`), "W"},
	}
	colon        = lazyregexp.New(`(\d):(\d)`)
	point        = lazyregexp.New(`\d\.\d`)
	decimalComma = lazyregexp.New(`(\d),(\d)`)
	hyphen       = lazyregexp.New(`(\d)-(\d)`)
	token        = lazyregexp.New(`^([-+]?\d+(?:\.\d+)?)|^([°'"])|^([NSEWO])|^([;/|,])`)
	gridForm     = lazyregexp.New(`^(?:\d{1,2}[A-Z]|[ABYZ])[A-Z]{2}\d*$`)
	noZoneForm   = lazyregexp.New(`^[A-HJ-NP-Z][A-HJ-NP-V](?:\d\d){2,5}$`)
	digitGroups  = lazyregexp.New(`(\d+)\s+(\d+)$`)
)

// plainSigns normalises a text to upper-case ASCII and the degree sign, and replaces the names of
// the directions by N, S, E and W.
func plainSigns(text string) string {
	text = strings.ToUpper(norm.NFKC.String(signs.Replace(text)))
	text = strings.ReplaceAll(strings.ReplaceAll(text, "''", `"`), "Ü", "U")
	text = strings.Join(strings.Fields(text), " ")
	for _, s := range sides {
		text = s.word().ReplaceAllString(text, s.side)
	}
	return strings.Trim(text, " ;/,.")
}

// grid reads a grid reference; ok is false if the text has another form.
func grid(text string) (p Place, ok bool, err error) {
	squeezed := strings.ReplaceAll(text, " ", "")
	if noZoneForm().MatchString(squeezed) {
		return p, true, NoZone
	}
	if !gridForm().MatchString(squeezed) {
		return p, false, nil
	}
	if p.Lat, p.Lon, p.Size, err = ParseMGRS(text); errors.Is(err, ErrNotMGRS) {
		err = NoPlace
	}
	return p, true, err
}

// typedNumber is one number with its unit.
type typedNumber struct {
	text  string
	unit  string // ° ' " or nothing
	group int    // letters and separators divide the numbers into groups
}

// typedTokens is the tokenised form of a position in degrees.
type typedTokens struct {
	numbers []typedNumber
	letters []byte // the hemisphere letters, in order
	before  int    // how many numbers precede the first letter
	near    int    // whether that letter touches the number before it (0), after it (1) or neither (-1)
	marked  bool   // symbols distinguish degrees from minutes
	comma   bool   // the text has decimal commas
}

func tokens(text string) (t typedTokens, err error) {
	t.near = -1
	if colon().MatchString(text) {
		text, t.marked = strings.ReplaceAll(text, ":", " "), true
	}
	if point().MatchString(text) {
		text = strings.ReplaceAll(text, ",", " ; ")
	} else if decimalComma().MatchString(text) {
		text, t.comma = decimalComma().ReplaceAllString(decimalComma().ReplaceAllString(text, "$1.$2"), "$1.$2"), true
	}
	if strings.Count(text, "N")+strings.Count(text, "S") == 1 && strings.ContainsAny(text, "EWO") {
		text = hyphen().ReplaceAllString(hyphen().ReplaceAllString(text, "$1 $2"), "$1 $2")
	}
	group, glued := 0, false
	for len(text) > 0 {
		if text[0] == ' ' {
			text, glued = text[1:], false
			continue
		}
		m := token().FindStringSubmatch(text)
		if m == nil {
			return t, t.none()
		}
		text = text[len(m[0]):]
		switch n := len(t.numbers); {
		case m[1] != "":
			if glued && len(t.letters) == 1 && n == t.before && t.near < 0 {
				t.near = 1
			}
			t.numbers = append(t.numbers, typedNumber{text: m[1], group: group})
		case m[2] != "":
			if n == 0 || t.numbers[n-1].unit != "" || t.numbers[n-1].group != group {
				return t, NoPlace
			}
			t.numbers[n-1].unit, t.marked = m[2], true
		case m[3] != "":
			if len(t.letters) == 0 {
				t.before = n
				if glued {
					t.near = 0
				}
			}
			t.letters = append(t.letters, m[3][0])
			group++
		default:
			group++
		}
		glued = true
	}
	return t, nil
}

// none returns the error for unparsable text: CommaTwice if it had decimal commas, else NoPlace.
func (t typedTokens) none() error {
	if t.comma {
		return CommaTwice
	}
	return NoPlace
}

func (t typedTokens) place(german bool) (p Place, err error) {
	first, second, err := t.split()
	if err != nil {
		return p, err
	}
	side := [2]byte{'N', 'E'}
	switch len(t.letters) {
	case 0:
	case 1: // a single letter is accepted only where it is unambiguous
		at, touches := 0, max(0, t.near)
		if strings.IndexByte("NS", t.letters[0]) < 0 {
			at = 1
		}
		if t.before == 0 {
			touches = 0
		} else if t.before == len(t.numbers) {
			touches = 1
		}
		if touches != at {
			return p, OneLetter
		}
		side[at] = t.letters[0]
	case 2:
		side = [2]byte(t.letters)
		if strings.IndexByte("NS", side[0]) < 0 {
			first, second = second, first
			side = [2]byte{side[1], side[0]}
		}
	default:
		return p, NoPlace
	}
	if strings.IndexByte("NS", side[0]) < 0 || strings.IndexByte("EWO", side[1]) < 0 {
		return p, NoPlace
	}
	if side[1] == 'O' {
		if !german {
			return p, LetterO
		}
		p.Ost = true
	}
	if len(t.letters) == 2 {
		first, second = compact(first, second)
	}
	if p.Lat, err = value(first, side[0] == 'S', len(t.letters) > 0); err != nil {
		return p, err
	}
	if p.Lon, err = value(second, side[1] == 'W', len(t.letters) > 0); err != nil {
		return p, err
	}
	if math.Abs(p.Lat) > 90 || math.Abs(p.Lon) > 180 {
		return p, OutOfRange
	}
	return p, nil
}

// split divides the numbers between the first and the second coordinate.
func (t typedTokens) split() (first, second []typedNumber, err error) {
	n := len(t.numbers)
	if n < 2 || n > 6 {
		return nil, nil, t.none()
	}
	at := n / 2
	for i := 1; i < n; i++ {
		if t.numbers[i].group != t.numbers[i-1].group {
			at = i
			break
		}
	}
	first, second = t.numbers[:at], t.numbers[at:]
	if second[0].group != second[len(second)-1].group || first[0].group == second[0].group && n%2 != 0 || len(first) > 3 || len(second) > 3 {
		return nil, nil, t.none()
	}
	if n > 2 && !t.marked && len(t.letters) < 2 { // four bare numbers can be anything
		return nil, nil, t.none()
	}
	return first, second, nil
}

// compact splits forms such as 481508N 0113431E and 4815.5N 01134.5E into degrees, minutes and seconds.
func compact(lat, lon []typedNumber) (a, b []typedNumber) {
	if len(lat) != 1 || len(lon) != 1 || lat[0].unit+lon[0].unit != "" {
		return lat, lon
	}
	whole := func(n typedNumber) int { return len(n.text[:len(n.text)-len(strings.TrimLeft(n.text, "0123456789"))]) }
	x, y := whole(lat[0]), whole(lon[0])
	if x != 4 && x != 6 || y != 5 && y != 7 {
		return lat, lon
	}
	cut := func(s string, degrees, digits int) (out []typedNumber) {
		out = append(out, typedNumber{text: s[:degrees]})
		if digits-degrees == 4 {
			out = append(out, typedNumber{text: s[degrees : degrees+2]})
			degrees += 2
		}
		return append(out, typedNumber{text: s[degrees:]})
	}
	return cut(lat[0].text, 2, x), cut(lon[0].text, 3, y)
}

// value adds up degrees, minutes and seconds.
func value(list []typedNumber, negative, letter bool) (v float64, err error) {
	scale := 1.0
	for i, n := range list {
		part, err := strconv.ParseFloat(n.text, 64)
		signed := strings.ContainsAny(n.text[:1], "-+")
		switch {
		case err != nil || n.unit != "" && n.unit != [3]string{"°", "'", `"`}[i], i > 0 && signed, i < len(list)-1 && strings.Contains(n.text, "."):
			return 0, NoPlace
		case n.text[0] == '-' && letter:
			return 0, SignAndSide
		case i > 0 && part >= 60:
			return 0, SixtyOrMore
		case n.text[0] == '-':
			negative, part = true, -part
		}
		v += part / scale
		scale *= 60
	}
	if negative {
		v = -v
	}
	return v, nil
}

// String writes a place in degrees, as Parse reads it.
func (p Place) String() string {
	side := func(v float64, plus, minus string) string {
		if v < 0 {
			return minus
		}
		return plus
	}
	return fmt.Sprintf("%.5f° %s, %.5f° %s", math.Abs(p.Lat), side(p.Lat, "N", "S"), math.Abs(p.Lon), side(p.Lon, "E", "W"))
}
