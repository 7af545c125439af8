package steer

import (
	"errors"
	"fmt"
	"time"
)

const (
	dayMinutes = 24 * 60
	day        = 24 * time.Hour
	maxOffset  = 14 * 60
)

// Hours is a daily time window. From is its start and To its end, in minutes after midnight. It
// may span midnight. Offset is the zone's minutes ahead of UTC. The zero value is the whole
// day.
type Hours struct{ From, To, Offset int16 }

var errHours = errors.New("hours are two different times of day, such as 22:00-06:00, 22:00-06:00Z or 22:00-06:00+02:00, or the word always")

// ParseHours parses the result of String. Hours without a zone are in the zone of the given time.
func ParseHours(s string, now time.Time) (Hours, error) {
	if s == "" || s == "always" {
		return Hours{}, nil
	}
	if len(s) < 11 || s[5] != '-' {
		return Hours{}, errHours
	}
	_, seconds := now.Zone()
	h := Hours{From: parseClock(s[:5]), To: parseClock(s[6:11]), Offset: int16(seconds / 60)}
	switch zone := s[11:]; {
	case zone == "":
	case zone == "Z":
		h.Offset = 0
	case zone[0] == '+' && parseClock(zone[1:]) >= 0:
		h.Offset = parseClock(zone[1:])
	case zone[0] == '-' && parseClock(zone[1:]) >= 0:
		h.Offset = -parseClock(zone[1:])
	default:
		return Hours{}, errHours
	}
	if h.To == dayMinutes {
		h.To = 0
	}
	if h.From == h.To || !h.valid() {
		return Hours{}, errHours
	}
	return h, nil
}

// parseClock parses HH:MM as minutes, or returns -1.
func parseClock(s string) int16 {
	if s == "24:00" {
		return dayMinutes
	}
	t, err := time.Parse("15:04", s)
	if err != nil || len(s) != 5 {
		return -1
	}
	return int16(t.Hour()*60 + t.Minute())
}

func (h Hours) valid() bool {
	return h.From >= 0 && h.From < dayMinutes && h.To >= 0 && h.To < dayMinutes && h.Offset >= -maxOffset && h.Offset <= maxOffset
}

// Always reports whether the hours are the whole day.
func (h Hours) Always() bool { return h.From == h.To }

func (h Hours) String() string {
	if h.Always() {
		return "always"
	}
	hhmm := func(m int16) string { return fmt.Sprintf("%02d:%02d", m/60, m%60) }
	zone := "Z"
	if h.Offset > 0 {
		zone = "+" + hhmm(h.Offset)
	} else if h.Offset < 0 {
		zone = "-" + hhmm(-h.Offset)
	}
	return hhmm(h.From) + "-" + hhmm(h.To) + zone
}

// Minute returns t's minute of the day in UTC.
func Minute(t time.Time) int { return t.UTC().Hour()*60 + t.UTC().Minute() }

func inDay(minutes int) int { return (minutes%dayMinutes + dayMinutes) % dayMinutes }

// since returns the minutes since the window last opened. The method length returns the minutes
// for which it is open.
func (h Hours) since(minute int) int { return inDay(minute + int(h.Offset) - int(h.From)) }
func (h Hours) length() int          { return inDay(int(h.To) - int(h.From)) }

// Open reports whether a minute of the day in UTC is within the hours.
func (h Hours) Open(minute int) bool { return h.Always() || h.since(minute) < h.length() }

// Span returns how long it takes, from the given time, until the window has been open for a
// total of openTime.
func (h Hours) Span(now time.Time, openTime time.Duration) time.Duration {
	if h.Always() || openTime <= 0 {
		return openTime
	}
	since := time.Duration(h.since(Minute(now)))*time.Minute + time.Duration(now.Second())*time.Second
	open := time.Duration(h.length()) * time.Minute
	openTime += min(since, open) // count from when the window last opened
	days := (openTime - 1) / open
	return min(days, maxDays)*day + openTime - days*open - since
}
