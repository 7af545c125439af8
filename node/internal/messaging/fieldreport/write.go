package fieldreport

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"outrider/mesh/lazyregexp"
	"outrider/node/chat"
	"outrider/node/position"
)

const maxAnswer = 300 // characters; the largest form then fits one text

// answers holds the values of a form's fields by label.
type answers map[string]string

func invalid(format string, args ...any) error {
	return &chat.Plain{Text: fmt.Sprintf(format, args...), Is: chat.ErrInvalid}
}

func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

// dateTimeGroup formats a time as in "041530Z MAR 26".
func dateTimeGroup(t time.Time) string {
	return strings.ToUpper(t.UTC().Format("021504Z Jan 06"))
}

// format returns a report's text. Unanswered fields are left out.
func format(f form, a answers) string {
	lines := []string{f.Name + titleSuffix}
	for _, x := range f.Fields {
		switch value := oneLine(a[x.Label]); {
		case value == "":
		case x.Number > 0:
			lines = append(lines, fmt.Sprintf("%d. %s: %s", x.Number, x.Label, value))
		default:
			lines = append(lines, x.Label+": "+value)
		}
	}
	return strings.Join(lines, "\n")
}

// fill checks typed answers and returns them in canonical form, with defaults for the missing ones.
func fill(f form, typed map[string]string, defaults answers) (answers, error) {
	a := answers{}
	for label, value := range typed {
		i := fieldIndex(f, strings.TrimSpace(label))
		if i < 0 {
			return nil, invalid("%s has only the fields %s", f.Name, listOf(f.Fields, func(x field) string { return x.Label }))
		}
		x := f.Fields[i]
		if _, twice := a[x.Label]; twice {
			return nil, invalid("give %s once", x.Label)
		}
		value, err := canonical(x, oneLine(value))
		if err != nil {
			return nil, err
		}
		a[x.Label] = value
	}
	for _, x := range f.Fields {
		a[x.Label] = cmp.Or(a[x.Label], defaults[x.Label])
		if x.Required && a[x.Label] == "" {
			return nil, invalid("%s needs the field %s", f.Name, x.Label)
		}
	}
	return a, nil
}

func listOf[T any](items []T, name func(T) string) string {
	names := make([]string, len(items))
	for i, item := range items {
		names[i] = name(item)
	}
	return strings.Join(names, ", ")
}

func canonical(x field, value string) (string, error) {
	switch {
	case value == "":
		return "", nil
	case utf8.RuneCountInString(value) > maxAnswer:
		return "", invalid("shorten %s to %d characters", x.Label, maxAnswer)
	case x.Label == locationLabel:
		return canonicalLocation(value)
	case x.Kind == freeText:
		return value, nil
	}
	picked, ok := parseOptions(x, value)
	if !ok {
		how := map[string]string{oneChoice: "one", manyChoices: "one or more, with commas,", counts: "a number from 1 to 999 before one or more, with commas,"}
		return "", invalid("for %s, give %s of: %s", x.Label, how[x.Kind], listOf(x.Options, func(o option) string { return o.Name }))
	}
	return formatOptions(x, picked), nil
}

// canonicalLocation converts a position to MGRS. A place in words stays as it is, but a mistyped
// position is refused.
func canonicalLocation(value string) (string, error) {
	at, err := position.Parse(value, false)
	switch {
	case err == nil && at.Size > 1: // more digits would claim a precision that it lacks
		return strings.ToUpper(value), nil
	case err == nil:
		return position.MGRS(at.Lat, at.Lon)
	case strings.ContainsAny(value[:1], "+-0123456789"):
		return "", invalid("for Location, give a full MGRS grid, LAT,LON in degrees, or a place in words that begins with a letter")
	}
	return value, nil
}

var countedOption = lazyregexp.New(`^([1-9]\d{0,2}) ?(\D+)$`)

// parseOptions returns how often a value names each option of a field, by name or brevity code.
func parseOptions(x field, value string) (picked []int, ok bool) {
	parts := strings.Split(value, ",")
	if x.Kind == oneChoice {
		parts = []string{value}
	}
	picked = make([]int, len(x.Options))
	for _, part := range parts {
		name, n := strings.TrimSpace(part), 1
		if x.Kind == counts {
			m := countedOption().FindStringSubmatch(name)
			if m == nil {
				return nil, false
			}
			name = m[2]
			n, _ = strconv.Atoi(m[1]) // at most three digits
		}
		i := slices.IndexFunc(x.Options, func(o option) bool { return strings.EqualFold(o.Name, name) || strings.EqualFold(o.Code, name) })
		if name == "" || i < 0 || picked[i] > 0 {
			return nil, false
		}
		picked[i] = n
	}
	return picked, true
}

// formatOptions is the inverse of parseOptions.
func formatOptions(x field, picked []int) string {
	var parts []string
	for i, n := range picked {
		switch {
		case n == 0:
		case x.Kind == counts:
			parts = append(parts, strconv.Itoa(n)+" "+x.Options[i].Name)
		default:
			parts = append(parts, x.Options[i].Name)
		}
	}
	return strings.Join(parts, ", ")
}
