package policy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"outrider/mesh/envelope/room"
	"outrider/mesh/lazyregexp"
	"outrider/offline/typed"
)

// The options of TAK device profiles restrict nothing, so no value is stricter than another.
// Of two values a set one wins, then the first in alphabetical order; lists merge by entry.

const (
	maxTAKList  = 4000 // bytes
	maxCallsign = 40   // characters
)

var (
	takTeams = []string{"White", "Yellow", "Orange", "Magenta", "Red", "Maroon", "Purple", "Dark Blue", "Blue", "Cyan", "Teal", "Green", "Dark Green", "Brown"}
	takRoles = []string{"Team Member", "Team Lead", "HQ", "Sniper", "Medic", "Forward Observer", "RTO", "K9"}
)

func oneOf(choices []string, at func(*Config) *string) field {
	parse := func(text string) (string, error) {
		if i := slices.IndexFunc(choices, func(c string) bool { return strings.EqualFold(c, strings.TrimSpace(text)) }); i >= 0 {
			return choices[i], nil
		}
		if text == None {
			return "", nil
		}
		return "", fmt.Errorf("give one of %s, or none", strings.Join(choices, ", "))
	}
	return fieldOf(Text, at, orNone, parse, lower)
}

// keyedLines is the field for a sorted list with one line for each key. read returns a line's
// key and canonical form.
func keyedLines(read func(line string) (key, canonical string, err error), at func(*Config) *string) field {
	join := func(byKey map[string]string) string { return strings.Join(slices.Sorted(maps.Values(byKey)), "\n") }
	parse := func(text string) (string, error) {
		byKey := map[string]string{}
		for _, line := range SplitLines(text) {
			line = strings.TrimSpace(line)
			if line == "" || line == None {
				continue
			}
			key, line, err := read(line)
			if err != nil {
				return "", err
			}
			if other, twice := byKey[key]; twice && other != line {
				return "", errors.New("two lines set the same thing")
			}
			byKey[key] = line
		}
		if list := join(byKey); len(list) <= maxTAKList {
			return list, nil
		}
		return "", fmt.Errorf("give at most %d bytes together", maxTAKList)
	}
	both := func(a, b string) string {
		if a == b || a == "" || b == "" {
			return lower(a, b)
		}
		byKey := map[string]string{}
		for _, line := range slices.Concat(SplitLines(a), SplitLines(b)) {
			key, _, _ := read(line)
			byKey[key] = lower(byKey[key], line)
		}
		if list := join(byKey); len(list) <= maxTAKList {
			return list
		}
		return min(a, b) // the next version starts from the result, so it must be a valid value
	}
	return fieldOf(Lines, at, orNone, parse, both)
}

func readCallsign(line string) (key, canonical string, err error) {
	name, callsign, personal := strings.Cut(line, "=")
	name, callsign = strings.TrimSpace(name), strings.TrimSpace(callsign)
	switch {
	case personal && oneLine(name, maxTAKList) && oneLine(callsign, maxCallsign):
		return "=" + typed.NameKey(name), name + "=" + callsign, nil
	case !personal && oneLine(line, maxCallsign) && strings.Contains(line, "{name}"):
		return "", line, nil
	}
	return "", "", fmt.Errorf("give NAME=CALLSIGN, a pattern such as A-{name}, or none; a callsign has up to %d characters", maxCallsign)
}

// Callsign returns the TAK callsign of the named user, or "" if none is set.
func (s Switches) Callsign(name string) string {
	var own, pattern string
	for _, line := range SplitLines(s.TAKCallsigns) {
		if who, callsign, personal := strings.Cut(line, "="); !personal {
			pattern = line
		} else if typed.SameName(who, name) {
			own = callsign
		}
	}
	return strings.ReplaceAll(cmp.Or(own, pattern), "{name}", name)
}

func readChannel(line string) (key, canonical string, err error) {
	if !oneLine(line, room.MaxTitle) {
		return "", "", errors.New("give the title of a default room, or public, or none")
	}
	return line, line, nil
}

// A Preference is a setting of ATAK.
type Preference struct {
	Key   string
	Class string // in java.lang
	Value string
}

var (
	preferenceLine = lazyregexp.New(`^([\w.-]{1,100})(?::(string|int|long|float))? *= *(.*)$`)
	decimal        = lazyregexp.New(`^-?\d{1,20}(\.\d{1,20})?$`)
	// These would cut a client off from its node or its profile, install software, or put a
	// secret in a policy.
	reservedPreference = lazyregexp.New(`(?i)password|passphrase|calocation|certificatelocation|updateserver|^api\w*port$|` +
		`^(bestDeviceUID|deviceProfileEnableOnConnect|locationCallsign|locationTeam|atakRoleType|prefs_enable_channels)$`)
	errPreference = errors.New("give KEY=VALUE, or KEY:TYPE=VALUE with a value of the type string, int, long or float, or none")
)

func parsePreference(line string) (p Preference, err error) {
	m := preferenceLine().FindStringSubmatch(line)
	if m == nil || !oneLine(line, maxTAKList) {
		return p, errPreference
	}
	p = Preference{m[1], "String", m[3]}
	switch kind := m[2]; {
	case reservedPreference().MatchString(p.Key):
		return p, fmt.Errorf("%s cannot be set here; see outrider help profiles", p.Key)
	case kind == "int":
		p.Class = "Integer"
		_, err = strconv.ParseInt(p.Value, 10, 32)
	case kind == "long":
		p.Class = "Long"
		_, err = strconv.ParseInt(p.Value, 10, 64)
	case kind == "float":
		p.Class = "Float"
	case kind == "" && (p.Value == "true" || p.Value == "false"):
		p.Class = "Boolean"
	}
	if err != nil || p.Class == "Float" && !decimal().MatchString(p.Value) {
		return p, errPreference
	}
	return p, nil
}

func readPreference(line string) (key, canonical string, err error) {
	p, err := parsePreference(line)
	left, _, _ := strings.Cut(line, "=")
	return p.Key, strings.TrimSpace(left) + "=" + p.Value, err
}

// Preferences returns the entries of TAKPreferences.
func (s Switches) Preferences() (out []Preference) {
	for _, line := range SplitLines(s.TAKPreferences) {
		if p, err := parsePreference(line); err == nil {
			out = append(out, p)
		}
	}
	return out
}
