package cli

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Age writes a time that has passed in one unit.
func Age(d time.Duration) string {
	switch {
	case d < 2*time.Minute:
		return fmt.Sprintf("%d s", max(0, d/time.Second))
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", d/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", d/time.Hour)
	}
	return fmt.Sprintf("%d days", d/(24*time.Hour))
}

// SpanMax is the longest time anything here can be given.
const SpanMax = 366 * 24 * time.Hour

// ParseDuration reads a time that is bounded by its user.
func ParseDuration(s string) (time.Duration, error) { return ParseSpan(s, time.Second, SpanMax) }

// ParseSpan reads Go's durations and whole days ("5d"), from least to most.
func ParseSpan(s string, least, most time.Duration) (time.Duration, error) {
	d, err := time.ParseDuration(s)
	if days, ok := strings.CutSuffix(s, "d"); ok {
		n, derr := strconv.ParseUint(days, 10, 16)
		d, err = time.Duration(n)*24*time.Hour, derr
	}
	if err != nil || d < least || d > most {
		return 0, fmt.Errorf("expected a duration from %s to %s, such as 90m, 36h or 5d", SpanText(least), SpanText(most))
	}
	return d, nil
}

// SpanText writes a time as ParseSpan reads it.
func SpanText(d time.Duration) string {
	for _, u := range []struct {
		unit, least time.Duration
		name        string
	}{{24 * time.Hour, 48 * time.Hour, "d"}, {time.Hour, time.Hour, "h"}, {time.Minute, time.Minute, "m"}} {
		if d >= u.least && d%u.unit == 0 {
			return strconv.FormatInt(int64(d/u.unit), 10) + u.name
		}
	}
	return d.String()
}
