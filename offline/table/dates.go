package table

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"outrider/mesh/lazyregexp"
)

// The serial dates of the years 2000 and 2100.
const firstSerial, lastSerial = 36526, 73051

// serial converts a spreadsheet's count of days.
func serial(days float64) time.Time {
	return time.Date(1899, 12, 30, 0, 0, 0, 0, time.UTC).Add(time.Duration(math.Round(days*86400)) * time.Second)
}

var localDate = lazyregexp.New(`^(\d{1,2})([/.])(\d{1,2})[/.](\d{4}|\d\d),? +(\d.*)$`)

// Dates finds out how a column writes its dates with times. convert rewrites a cell as
// 2006-01-02 15:04:05, and leaves alone what it cannot read; how is empty if it changes
// nothing. A heading with d/m/y, m/d/y, days or seconds decides what the cells leave open.
func Dates(heading string, cells []string) (convert func(string) string, how string, err error) {
	says := func(word string) bool { return strings.Contains(strings.ToLower(heading), word) }
	if says("days") || !says("seconds") && !says("_s") && areSerials(cells) {
		return func(cell string) string {
			if days, ok := serialIn(cell); ok {
				return serial(days).Format(time.DateTime)
			}
			return cell
		}, "a spreadsheet's serial dates", nil
	}
	dayFirst := says("d/m/y")
	monthFirst := says("m/d/y")
	example := ""
	for _, cell := range cells {
		if m := localDate().FindStringSubmatch(cell); m != nil {
			a, _ := strconv.Atoi(m[1])
			b, _ := strconv.Atoi(m[3])
			dayFirst, monthFirst = dayFirst || a > 12 || m[2] == ".", monthFirst || b > 12
			if example == "" || a != b {
				example = cell
			}
		}
	}
	switch {
	case example == "":
		return func(cell string) string { return cell }, "", nil
	case dayFirst && monthFirst:
		return nil, "", fmt.Errorf("some dates begin with the day and others with the month; write all as 2026-05-04 08:30")
	case dayFirst:
		return func(cell string) string { return isoDate(cell, "2/1/") }, "day/month/year", nil
	case monthFirst:
		return func(cell string) string { return isoDate(cell, "1/2/") }, "month/day/year", nil
	}
	return nil, "", fmt.Errorf(`%.40q may begin with the day or the month; head the column "time (d/m/y)" or "time (m/d/y)"`, example)
}

func isoDate(cell, order string) string {
	if m := localDate().FindStringSubmatch(cell); m != nil {
		for _, clock := range []string{"15:04:05", "15:04", "3:04:05 PM", "3:04 PM"} {
			if t, err := time.Parse(order+"2006"[4-len(m[4]):]+" "+clock, m[1]+"/"+m[3]+"/"+m[4]+" "+strings.ToUpper(m[5])); err == nil {
				return t.Format(time.DateTime)
			}
		}
	}
	return cell
}

func serialIn(cell string) (float64, bool) {
	days, err := strconv.ParseFloat(strings.Replace(cell, ",", ".", 1), 64)
	return days, err == nil && days >= firstSerial && days < lastSerial
}

// areSerials holds for numbers that are dates within two months, and as seconds
// would all lie in one minute.
func areSerials(cells []string) bool {
	low, high := float64(lastSerial), 0.0
	for _, cell := range cells {
		days, ok := serialIn(cell)
		if !ok {
			return false
		}
		low, high = min(low, days), max(high, days)
	}
	return len(cells) > 0 && high-low < 60
}
