package trace

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"outrider/offline/typed"
)

// A TimeForm is the notation of a file's times. All times in a trace and its workload must use
// the same one.
type TimeForm uint8

// The forms.
const (
	AnyForm TimeForm = iota // none was read yet
	Seconds                 // 90 or 90.5
	Clock                   // 08:30 or 08:30:15; 24:10 is ten past midnight
	Date                    // 2026-05-04T08:30, with or without seconds and zone
)

func (f TimeForm) String() string {
	return [...]string{"times", "seconds", "clock times", "dates with times"}[f]
}

// longest is the largest time accepted. A larger one was probably written in milliseconds.
const longest = 100 * 366 * 24 * time.Hour

// dateLayouts are the accepted date formats. Others could be ambiguous.
var dateLayouts = []string{
	"2006-01-02T15:04:05Z07:00", "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04",
	"2006-01-02 15:04:05Z07:00", "2006-01-02 15:04:05", "2006-01-02 15:04",
}

// Parse parses a time, which must be in form f. If f is AnyForm, Parse sets f to the time's form.
func (f *TimeForm) Parse(s string) (time.Duration, error) { return f.parse(strings.TrimSpace(s), true) }

// parse is like Parse. It accepts a decimal comma only if decimalComma is true, which the
// caller sets when commas do not separate columns.
func (f *TimeForm) parse(s string, decimalComma bool) (time.Duration, error) {
	if decimalComma {
		s = strings.Replace(s, ",", ".", 1)
	}
	d, form, err := parseTime(s)
	if err != nil {
		return 0, err
	}
	if *f == AnyForm {
		*f = form
	}
	if *f != form {
		return 0, fmt.Errorf("%q is in %v, the others are in %v; write all in one form", s, form, *f)
	}
	return d, nil
}

func parseTime(s string) (time.Duration, TimeForm, error) {
	if strings.Contains(s, "-") && len(s) >= len("2006-01-02T15:04") {
		for _, layout := range dateLayouts {
			if t, err := time.Parse(layout, s); err == nil && t.Unix() >= 0 && t.Unix() < int64(longest/time.Second) {
				return time.Duration(t.UnixNano()), Date, nil
			}
		}
		return 0, Date, fmt.Errorf("%q is no date that can be read in one way only; write 2026-05-04T08:30", s)
	}
	if strings.Contains(s, ":") {
		d, err := parseClock(s)
		return d, Clock, err
	}
	v, err := strconv.ParseFloat(s, 64)
	switch {
	case errors.Is(err, strconv.ErrRange) || err == nil && v > longest.Seconds():
		return 0, Seconds, fmt.Errorf("%s s are more than a hundred years; are they milliseconds? Write seconds", s)
	case err != nil || math.IsNaN(v) || strings.ContainsAny(s, "xXpP_"):
		return 0, Seconds, fmt.Errorf("%q is no time; write seconds, 08:30, or 2026-05-04T08:30", s)
	case v < 0:
		return 0, Seconds, fmt.Errorf("%s is before the beginning; times count up from 0", s)
	}
	return time.Duration(math.Round(v*1000)) * time.Millisecond, Seconds, nil
}

func parseClock(s string) (time.Duration, error) {
	parts := strings.Split(s, ":")
	if len(parts) > 3 {
		return 0, fmt.Errorf("%q is no time of day; write 08:30 or 08:30:15", s)
	}
	var d time.Duration
	for i, unit := range []time.Duration{time.Hour, time.Minute, time.Second}[:len(parts)] {
		whole, part, dot := strings.Cut(parts[i], ".")
		n, err := strconv.ParseUint(whole, 10, 16)
		if err != nil || len(whole) > 4 || i > 0 && (len(whole) != 2 || n > 59) || dot && i < 2 {
			return 0, fmt.Errorf("%q is no time of day; write 08:30 or 08:30:15", s)
		}
		d += time.Duration(n) * unit
		if dot {
			ms, err := strconv.ParseUint((part + "000")[:3], 10, 16)
			if err != nil {
				return 0, fmt.Errorf("%q is no time of day; write 08:30 or 08:30:15", s)
			}
			d += time.Duration(ms) * time.Millisecond
		}
	}
	return d, nil
}

// parseState reads whether a contact begins or ends.
func parseState(s string) (up bool, err error) {
	switch strings.ToLower(typed.Plain(s)) {
	case "up", "begin", "start", "on", "1", "+":
		return true, nil
	case "down", "end", "stop", "off", "0", "-":
		return false, nil
	}
	return false, fmt.Errorf("%q is neither up nor down; the fourth column says whether the contact begins or ends", s)
}

// nodeKey normalises a node's name. It ignores case, and leading zeros in a number.
func nodeKey(name string) string {
	for i := range len(name) {
		if name[i] < '0' || name[i] > '9' {
			return typed.NameKey(name)
		}
	}
	if key := strings.TrimLeft(name, "0"); key != "" || name == "" {
		return key
	}
	return "0"
}

// compareNames sorts numeric names by value, before all other names.
func compareNames(a, b string) int {
	x, errA := strconv.ParseUint(a, 10, 64)
	y, errB := strconv.ParseUint(b, 10, 64)
	switch {
	case errA == nil && errB == nil && x < y, errA == nil && errB != nil:
		return -1
	case errA == nil && errB == nil && x > y, errA != nil && errB == nil:
		return 1
	}
	return strings.Compare(a, b)
}
