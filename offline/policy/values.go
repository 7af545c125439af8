package policy

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// A Kind is how the value of a switch is written.
type Kind string

// The kinds.
const (
	OnOff  Kind = "on_off"
	Number Kind = "number"
	Text   Kind = "text"  // one line, as the switch's Help says
	Lines  Kind = "lines" // a list, one entry a line
	Image  Kind = "image" // a PNG file in base64
)

// Words that are values.
const (
	On   = "on"
	Off  = "off"
	All  = "all"
	None = "none"

	Public = "public" // among hosts: all that are on no private network
)

// Limits of values.
const (
	MaxQuickAnswers = 10     // of one group
	MaxQuickAnswer  = 8000   // characters of one
	MaxQuickBytes   = 15_000 // of all of a group: a version with MaxMembers still fits identity.MaxConfig
	MaxTag          = 40     // characters of a tag's name
	MaxPreviewTypes = 32
	MaxHostBytes    = 500 // of a group's hosts for previews

	maxLifetime = 366 * 24 * time.Hour
	maxFile     = 1 << 40
)

// A field is where a Config holds a switch, and how that is written.
type field struct {
	kind     Kind
	show     func(*Config) string
	parse    func(*Config, string) error
	tighten  func(c, other *Config)
	toWire   func(*Config) any
	fromWire func(*Config, any) bool
}

func fieldOf[T any](kind Kind, at func(*Config) *T, show func(T) string, parse func(string) (T, error), stricter func(a, b T) T) field {
	return field{
		kind: kind,
		show: func(c *Config) string { return show(*at(c)) },
		parse: func(c *Config, text string) error {
			v, err := parse(text)
			if err == nil {
				*at(c) = v
			}
			return err
		},
		tighten: func(c, other *Config) { *at(c) = stricter(*at(c), *at(other)) },
		toWire:  func(c *Config) any { return *at(c) },
		fromWire: func(c *Config, v any) (ok bool) {
			*at(c), ok = v.(T)
			return ok
		},
	}
}

// allows is a switch that is on where its field is true, and stricter when off.
func allows(at func(*Config) *bool) field { return onOff(at, true, false) }

// forbids is a switch that is off where its field is true.
func forbids(at func(*Config) *bool) field { return onOff(at, false, true) }

// demands is a switch that is on where its field is true, and stricter then.
func demands(at func(*Config) *bool) field { return onOff(at, true, true) }

// onOff takes the values of the field that are called on, and that are stricter.
func onOff(at func(*Config) *bool, on, strict bool) field {
	show := func(v bool) string {
		if v == on {
			return On
		}
		return Off
	}
	parse := func(text string) (bool, error) {
		if text != On && text != Off {
			return false, errors.New("use on or off")
		}
		return (text == On) == on, nil
	}
	f := fieldOf(OnOff, at, show, parse, func(a, b bool) bool { return (a == strict || b == strict) == strict })
	f.toWire = func(*Config) any { return true } // it says: not as Allowed
	f.fromWire = func(c *Config, v any) bool {
		set, ok := v.(bool)
		*at(c) = *at(&Config{Switches: Allowed}) != set
		return ok
	}
	return f
}

// onOffAuto is a switch that leaves the choice to the node unless it is set. Off is stricter than on.
func onOffAuto(at func(*Config) *string) field {
	const auto = "auto"
	parse := func(text string) (string, error) {
		if text != On && text != Off && text != auto {
			return "", errors.New("use on, off or auto")
		}
		return strings.TrimPrefix(text, auto), nil
	}
	return fieldOf(Text, at, func(v string) string { return cmp.Or(v, auto) }, parse, lower)
}

// lower is the stricter of two limits, of which 0 is none.
func lower[T cmp.Ordered](a, b T) T { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// inUnits has a limit travel as a whole number of units.
func inUnits[T uint16 | uint64 | time.Duration](f field, at func(*Config) *T, unit, most T) field {
	f.toWire = func(c *Config) any { return uint64(*at(c) / unit) }
	f.fromWire = func(c *Config, v any) bool {
		n, ok := v.(uint64)
		*at(c) = T(n) * unit
		return ok && n <= uint64(most/unit)
	}
	return f
}

func days(at func(*Config) *uint16) field {
	parse := func(text string) (uint16, error) {
		n, err := strconv.ParseUint(text, 10, 16)
		if err != nil {
			return 0, errors.New("give 0 to 65535 days")
		}
		return uint16(n), nil
	}
	return inUnits(fieldOf(Number, at, func(n uint16) string { return strconv.Itoa(int(n)) }, parse, lower), at, 1, math.MaxUint16)
}

// A unit follows a number. The largest comes first, and the last divides every value.
type unit struct {
	name string
	size uint64
}

var (
	sizeUnits = []unit{{"GB", 1e9}, {"GiB", 1 << 30}, {"MB", 1e6}, {"MiB", 1 << 20}, {"kB", 1e3}, {"KiB", 1 << 10}, {"B", 1}}
	timeUnits = []unit{{"d", uint64(24 * time.Hour)}, {"h", uint64(time.Hour)}, {"m", uint64(time.Minute)}}
)

func amountText(n uint64, units []unit) string {
	if n == 0 {
		return Off
	}
	u := units[len(units)-1]
	if i := slices.IndexFunc(units, func(u unit) bool { return n%u.size == 0 }); i >= 0 {
		u = units[i]
	}
	return strconv.FormatUint(n/u.size, 10) + u.name
}

func amount(text string, units []unit, most uint64) (n uint64, ok bool) {
	digits := strings.TrimRightFunc(text, unicode.IsLetter)
	i := slices.IndexFunc(units, func(u unit) bool { return strings.EqualFold(u.name, text[len(digits):]) })
	n, err := strconv.ParseUint(strings.TrimSpace(digits), 10, 64)
	if i < 0 || err != nil || n == 0 || n > most/units[i].size {
		return 0, text == Off
	}
	return n * units[i].size, true
}

// SizeText writes bytes as an admin does.
func SizeText(n uint64) string { return amountText(n, sizeUnits) }

// SpanText writes whole minutes as an admin does.
func SpanText(d time.Duration) string { return amountText(uint64(d), timeUnits) }

func size(at func(*Config) *uint64) field {
	parse := func(text string) (uint64, error) {
		n, ok := amount(text, sizeUnits, maxFile)
		if !ok {
			return 0, errors.New("give a whole number with its unit from 1B to 1024GiB, such as 500kB or 20MB, or off")
		}
		return n, nil
	}
	return inUnits(fieldOf(Text, at, SizeText, parse, lower), at, 1, maxFile)
}

// span reads whole steps of time, also in Go's forms such as 1h30m.
func span(step, most time.Duration, advice string) func(string) (time.Duration, error) {
	return func(text string) (time.Duration, error) {
		n, ok := amount(text, timeUnits, uint64(most))
		if d, err := time.ParseDuration(text); err == nil && d > 0 && d <= most {
			n, ok = uint64(d), true
		}
		if !ok || n%uint64(step) != 0 {
			return 0, errors.New(advice)
		}
		return time.Duration(n), nil
	}
}

func lifetime(at func(*Config) *time.Duration) field {
	parse := span(time.Minute, maxLifetime, "give whole minutes, hours or days from 1m to 366d, or off")
	return inUnits(fieldOf(Text, at, SpanText, parse, lower), at, time.Minute, maxLifetime)
}

// tracks is no limit but a permission: none is its strictest value.
func tracks(at func(*Config) *time.Duration) field {
	parse := span(time.Hour, MaxKeepTracks, "give whole hours or days from 1h to 30d, or off")
	return fieldOf(Text, at, SpanText, parse, func(a, b time.Duration) time.Duration { return min(a, b) })
}

// endings holds a sorted list with commas, None, or nothing for All.
func endings(at func(*Config) *string) field {
	parse := func(text string) (string, error) {
		if text == All {
			return "", nil
		}
		list := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return r == ',' || r == ' ' || r == '.' })
		odd := func(e string) bool {
			return len(e) > 16 || e == All || e == None || strings.Trim(e, "abcdefghijklmnopqrstuvwxyz0123456789") != ""
		}
		if text != None && (len(list) == 0 || len(list) > MaxPreviewTypes || slices.ContainsFunc(list, odd)) {
			return "", fmt.Errorf("give up to %d file extensions of letters and digits, such as jpg,png, or all, or none", MaxPreviewTypes)
		}
		return strings.Join(titles(list), ","), nil
	}
	both := func(a, b string) string {
		if a == "" || b == "" {
			return a + b
		}
		return cmp.Or(common(a, b), None)
	}
	return fieldOf(Text, at, func(s string) string { return cmp.Or(s, All) }, parse, both)
}

// common is what two lists with commas both have.
func common(a, b string) string {
	other := strings.Split(b, ",")
	return strings.Join(slices.DeleteFunc(strings.Split(a, ","), func(e string) bool { return !slices.Contains(other, e) }), ",")
}

// hosts holds a sorted list with commas, or nothing for None.
func hosts(at func(*Config) *string) field {
	parse := func(text string) (string, error) {
		if text == None {
			return "", nil
		}
		list := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return r == ',' || r == ' ' })
		odd := func(h string) bool {
			return slices.Contains([]string{On, Off, All, None}, h) || strings.Trim(h, "abcdefghijklmnopqrstuvwxyz0123456789.-:") != ""
		}
		if len(list) == 0 || len(text) > MaxHostBytes || slices.ContainsFunc(list, odd) {
			return "", fmt.Errorf("give hosts such as wiki.example.org or 10.0.0.5:8080, %d bytes together, or public, or none", MaxHostBytes)
		}
		return strings.Join(titles(list), ","), nil
	}
	return fieldOf(Text, at, orNone, parse, common)
}

// ShowsInline tells whether the value of PreviewTypes lets a file of a name be shown in place.
func ShowsInline(types, name string) bool {
	dot := strings.LastIndexByte(name, '.')
	return types == "" || types != None && dot >= 0 && slices.Contains(strings.Split(types, ","), strings.ToLower(name[dot+1:]))
}

// Colours are those of tags, from the lowest rank to the highest.
var Colours = []string{"grey", "green", "purple", "blue", "red", "orange", "yellow"}

// ReadTag splits the value of Tag; both are empty where there is none.
func ReadTag(value string) (colour, name string) {
	colour, name, _ = strings.Cut(value, ":")
	return colour, name
}

// oneLine tells whether a text can be shown as it is, with nothing that turns or breaks a line.
func oneLine(text string, most int) bool {
	breaks := func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control) }
	return text != "" && utf8.ValidString(text) && utf8.RuneCountInString(text) <= most && !strings.ContainsFunc(text, breaks)
}

func orNone(s string) string { return cmp.Or(s, None) }

func tag(at func(*Config) *string) field {
	parse := func(text string) (string, error) {
		if text == None {
			return "", nil
		}
		colour, name := ReadTag(text)
		if name = strings.TrimSpace(name); !slices.Contains(Colours, colour) || !oneLine(name, MaxTag) {
			return "", fmt.Errorf("give COLOUR:NAME or none; a name has 1 to %d characters, and the colours rank %s", MaxTag, strings.Join(Colours, ", "))
		}
		return colour + ":" + name, nil
	}
	rank := func(value string) int {
		colour, _ := ReadTag(value)
		return slices.Index(Colours, colour)
	}
	higher := func(a, b string) string {
		if cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a, b)) < 0 {
			return b
		}
		return a
	}
	return fieldOf(Text, at, orNone, parse, higher)
}

// SplitLines is the list that a value of the kind Lines stands for.
func SplitLines(value string) []string {
	if value == "" || value == None {
		return nil
	}
	return strings.Split(value, "\n")
}

// answers restrict nothing: who is in two groups has those of both.
func answers(at func(*Config) *string) field {
	once := func(lists ...[]string) (out []string) {
		for _, line := range slices.Concat(lists...) {
			if line = strings.TrimSpace(line); line != "" && line != None && !slices.Contains(out, line) {
				out = append(out, line)
			}
		}
		return out
	}
	parse := func(text string) (string, error) {
		if len(text) <= MaxQuickBytes {
			list := once(SplitLines(text))
			if len(list) <= MaxQuickAnswers && !slices.ContainsFunc(list, func(a string) bool { return !oneLine(a, MaxQuickAnswer) }) {
				return strings.Join(list, "\n"), nil
			}
		}
		return "", fmt.Errorf("give up to %d lines of up to %d characters, %d bytes together, or none", MaxQuickAnswers, MaxQuickAnswer, MaxQuickBytes)
	}
	return fieldOf(Lines, at, orNone, parse, func(a, b string) string { return strings.Join(once(SplitLines(a), SplitLines(b)), "\n") })
}
