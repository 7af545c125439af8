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

// A Kind is the format of an option's value.
type Kind string

// The kinds.
const (
	OnOff  Kind = "on_off"
	Number Kind = "number"
	Text   Kind = "text"  // one line, as the option's Help describes
	Lines  Kind = "lines" // a list, one entry per line
	Image  Kind = "image" // a PNG file in base64
)

// Keywords that are option values.
const (
	On   = "on"
	Off  = "off"
	All  = "all"
	None = "none"

	Public = "public" // in a list of hosts: every host that is not on a private network
)

// Limits of values.
const (
	MaxQuickAnswers = 10     // of one group
	MaxQuickAnswer  = 8000   // characters of one
	MaxQuickBytes   = 15_000 // of all answers of a group, so that a version with MaxMembers still fits identity.MaxConfig
	MaxTag          = 40     // characters of a tag's name
	MaxPreviewTypes = 32
	MaxHostBytes    = 500 // of a group's hosts for previews

	maxLifetime = 366 * 24 * time.Hour
	maxFile     = 1 << 40
)

// A field holds the functions that format, parse, merge, encode and decode one option of a Config.
type field struct {
	kind     Kind
	show     func(*Config) string
	parse    func(*Config, string) error
	tighten  func(c, other *Config)
	toWire   func(*Config) any
	fromWire func(*Config, any) bool
}

// fieldOf makes the field for one value of a Config. locate returns a pointer to that value,
// and stricter merges two values.
func fieldOf[T any](kind Kind, locate func(*Config) *T, show func(T) string, parse func(string) (T, error), stricter func(a, b T) T) field {
	return field{
		kind: kind,
		show: func(c *Config) string { return show(*locate(c)) },
		parse: func(c *Config, text string) error {
			v, err := parse(text)
			if err == nil {
				*locate(c) = v
			}
			return err
		},
		tighten: func(c, other *Config) { *locate(c) = stricter(*locate(c), *locate(other)) },
		toWire:  func(c *Config) any { return *locate(c) },
		fromWire: func(c *Config, v any) (ok bool) {
			*locate(c), ok = v.(T)
			return ok
		},
	}
}

// allows is the field for an option that is on when its bool is true, and stricter when off.
func allows(at func(*Config) *bool) field { return onOff(at, true, false) }

// forbids is the field for an option that is off, and stricter, when its bool is true.
func forbids(at func(*Config) *bool) field { return onOff(at, false, true) }

// demands is the field for an option that is on, and stricter, when its bool is true.
func demands(at func(*Config) *bool) field { return onOff(at, true, true) }

// onOff is the field for a bool. onValue is the value that is shown as "on", and strictValue is
// the stricter value.
func onOff(at func(*Config) *bool, onValue, strictValue bool) field {
	show := func(v bool) string {
		if v == onValue {
			return On
		}
		return Off
	}
	parse := func(text string) (bool, error) {
		if text != On && text != Off {
			return false, errors.New("use on or off")
		}
		return (text == On) == onValue, nil
	}
	f := fieldOf(OnOff, at, show, parse, func(a, b bool) bool { return (a == strictValue || b == strictValue) == strictValue })
	f.toWire = func(*Config) any { return true } // true means "not the default"
	f.fromWire = func(c *Config, v any) bool {
		set, ok := v.(bool)
		*at(c) = *at(&Config{Switches: Allowed}) != set
		return ok
	}
	return f
}

// eitherOrAuto is the field for one of two words, or auto, which is stored as "". The word that
// sorts first is the stricter.
func eitherOrAuto(one, other string, at func(*Config) *string) field {
	const auto = "auto"
	parse := func(text string) (string, error) {
		if text != one && text != other && text != auto {
			return "", fmt.Errorf("use %s, %s or auto", one, other)
		}
		return strings.TrimPrefix(text, auto), nil
	}
	return fieldOf(Text, at, func(v string) string { return cmp.Or(v, auto) }, parse, lower)
}

// lower returns the stricter of two limits, where the zero value means no limit.
func lower[T cmp.Ordered](a, b T) T { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// inUnits makes f encode its value on the wire as a whole number of units. Decoding rejects a
// value above limit.
func inUnits[T uint16 | uint64 | time.Duration](f field, at func(*Config) *T, unit, limit T) field {
	f.toWire = func(c *Config) any { return uint64(*at(c) / unit) }
	f.fromWire = func(c *Config, v any) bool {
		n, ok := v.(uint64)
		*at(c) = T(n) * unit
		return ok && n <= uint64(limit/unit)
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

// A unit is a suffix of a number. In a list of units the largest comes first, and the last
// divides every value.
type unit struct {
	name string
	size uint64
}

var (
	sizeUnits = []unit{{"GB", 1e9}, {"GiB", 1 << 30}, {"MB", 1e6}, {"MiB", 1 << 20}, {"kB", 1e3}, {"KiB", 1 << 10}, {"B", 1}}
	timeUnits = []unit{{"d", uint64(24 * time.Hour)}, {"h", uint64(time.Hour)}, {"m", uint64(time.Minute)}}
)

// amountText formats n in the largest of the units that divides it. Zero is "off".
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

// amount parses a number with one of the units, up to limit. "off" gives 0.
func amount(text string, units []unit, limit uint64) (n uint64, ok bool) {
	digits := strings.TrimRightFunc(text, unicode.IsLetter)
	i := slices.IndexFunc(units, func(u unit) bool { return strings.EqualFold(u.name, text[len(digits):]) })
	n, err := strconv.ParseUint(strings.TrimSpace(digits), 10, 64)
	if i < 0 || err != nil || n == 0 || n > limit/units[i].size {
		return 0, text == Off
	}
	return n * units[i].size, true
}

// SizeText formats a byte count as an admin would type it, such as 20MB.
func SizeText(n uint64) string { return amountText(n, sizeUnits) }

// SpanText formats a duration of whole minutes as an admin would type it, such as 3d.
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

// span returns a parser for durations that are multiples of step, up to limit. The parser also
// accepts Go's forms, such as 1h30m. advice is the text of its error.
func span(step, limit time.Duration, advice string) func(string) (time.Duration, error) {
	return func(text string) (time.Duration, error) {
		n, ok := amount(text, timeUnits, uint64(limit))
		if d, err := time.ParseDuration(text); err == nil && d > 0 && d <= limit {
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

// tracks is the field for KeepTracks. That option is a permission and not a limit, so zero is
// its strictest value.
func tracks(at func(*Config) *time.Duration) field {
	parse := span(time.Hour, MaxKeepTracks, "give whole hours or days from 1h to 30d, or off")
	return fieldOf(Text, at, SpanText, parse, func(a, b time.Duration) time.Duration { return min(a, b) })
}

// fileExtensions is the field for a sorted, comma-separated list of extensions. The keyword
// None is stored unchanged, and the keyword All as "".
func fileExtensions(at func(*Config) *string) field {
	parse := func(text string) (string, error) {
		if text == All {
			return "", nil
		}
		list := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return r == ',' || r == ' ' || r == '.' })
		invalid := func(e string) bool {
			return len(e) > 16 || e == All || e == None || strings.Trim(e, "abcdefghijklmnopqrstuvwxyz0123456789") != ""
		}
		if text != None && (len(list) == 0 || len(list) > MaxPreviewTypes || slices.ContainsFunc(list, invalid)) {
			return "", fmt.Errorf("give up to %d file extensions of letters and digits, such as jpg,png, or all, or none", MaxPreviewTypes)
		}
		return strings.Join(titles(list), ","), nil
	}
	both := func(a, b string) string {
		if a == "" || b == "" {
			return a + b
		}
		return cmp.Or(intersectLists(a, b), None)
	}
	return fieldOf(Text, at, func(s string) string { return cmp.Or(s, All) }, parse, both)
}

// intersectLists returns the entries that two comma-separated lists share.
func intersectLists(a, b string) string {
	other := strings.Split(b, ",")
	return strings.Join(slices.DeleteFunc(strings.Split(a, ","), func(e string) bool { return !slices.Contains(other, e) }), ",")
}

// hosts is the field for a sorted, comma-separated list of hosts. It stores None as "".
func hosts(at func(*Config) *string) field {
	parse := func(text string) (string, error) {
		if text == None {
			return "", nil
		}
		list := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return r == ',' || r == ' ' })
		invalid := func(h string) bool {
			return slices.Contains([]string{On, Off, All, None}, h) || strings.Trim(h, "abcdefghijklmnopqrstuvwxyz0123456789.-:") != ""
		}
		if len(list) == 0 || len(text) > MaxHostBytes || slices.ContainsFunc(list, invalid) {
			return "", fmt.Errorf("give hosts such as wiki.example.org or 10.0.0.5:8080, %d bytes together, or public, or none", MaxHostBytes)
		}
		return strings.Join(titles(list), ","), nil
	}
	return fieldOf(Text, at, orNone, parse, intersectLists)
}

// ShowsInline reports whether a value of the option PreviewTypes lets the named file be shown inline.
func ShowsInline(types, name string) bool {
	dot := strings.LastIndexByte(name, '.')
	return types == "" || types != None && dot >= 0 && slices.Contains(strings.Split(types, ","), strings.ToLower(name[dot+1:]))
}

// Colours lists the colours of tags (labels on the screen, such as red:SECRET), from the lowest
// rank to the highest.
var Colours = []string{"grey", "green", "purple", "blue", "red", "orange", "yellow"}

// ReadTag splits a value of Switches.Tag. Both results are empty if there is no tag.
func ReadTag(value string) (colour, name string) {
	colour, name, _ = strings.Cut(value, ":")
	return colour, name
}

// oneLine reports whether text has 1 to limit characters and is safe to display: no line
// breaks, control characters or changes of direction.
func oneLine(text string, limit int) bool {
	breaks := func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control) }
	return text != "" && utf8.ValidString(text) && utf8.RuneCountInString(text) <= limit && !strings.ContainsFunc(text, breaks)
}

func orNone(s string) string { return cmp.Or(s, None) }

// tag is the field for a tag. Of two tags, the one whose colour ranks higher wins.
func tag(at func(*Config) *string) field {
	parse := func(text string) (string, error) {
		if text == None {
			return "", nil
		}
		colour, name := ReadTag(text)
		name = strings.TrimSpace(name)
		if !slices.Contains(Colours, colour) || !oneLine(name, MaxTag) {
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

// SplitLines returns the entries of a value of the kind Lines.
func SplitLines(value string) []string {
	if value == "" || value == None {
		return nil
	}
	return strings.Split(value, "\n")
}

// answers is the field for quick answers, texts that a user sends with one tap. They restrict
// nothing, so a user in two groups gets the answers of both.
func answers(at func(*Config) *string) field {
	distinct := func(lists ...[]string) (out []string) {
		for _, line := range slices.Concat(lists...) {
			line = strings.TrimSpace(line)
			if line != "" && line != None && !slices.Contains(out, line) {
				out = append(out, line)
			}
		}
		return out
	}
	parse := func(text string) (string, error) {
		if len(text) <= MaxQuickBytes {
			list := distinct(SplitLines(text))
			if len(list) <= MaxQuickAnswers && !slices.ContainsFunc(list, func(a string) bool { return !oneLine(a, MaxQuickAnswer) }) {
				return strings.Join(list, "\n"), nil
			}
		}
		return "", fmt.Errorf("give up to %d lines of up to %d characters, %d bytes together, or none", MaxQuickAnswers, MaxQuickAnswer, MaxQuickBytes)
	}
	return fieldOf(Lines, at, orNone, parse, func(a, b string) string { return strings.Join(distinct(SplitLines(a), SplitLines(b)), "\n") })
}
