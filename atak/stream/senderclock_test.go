package stream

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSenderClockTellsAWrongClockFromOldFixes(t *testing.T) {
	for name, c := range map[string]struct {
		pause time.Duration
		lagsS []int // of each fix's date at its arrival
		wantS int   // the age of the last fix
	}{
		"slow clock":            {time.Minute, []int{900, 902, 901}, 0},
		"fast clock":            {time.Minute, []int{-900, -900, -900}, 0},
		"too few fixes":         {time.Minute, []int{900, 900}, 900},
		"short delay":           {time.Minute, []int{20, 20, 20}, 20},
		"backlog":               {0, []int{903, 902, 901, 900}, 900},
		"slow backlog":          {20 * time.Second, []int{900, 860, 820, 780}, 780},
		"repeated fix":          {time.Minute, []int{900, 960, 1020, 1080}, 1080},
		"old fix by slow clock": {time.Minute, []int{900, 900, 900, 950}, 50},
		"set forward":           {time.Minute, []int{900, 900, 900, 0, 600}, 600},
		"set back":              {time.Minute, []int{-900, -900, -900, 0}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var clock SenderClock
			var date time.Time
			for _, lag := range c.lagsS {
				time.Sleep(c.pause) // virtual time
				date = time.Now().Add(-time.Duration(lag) * time.Second)
				clock.Observe(date)
			}
			if got := time.Since(date) - clock.Skew(date, time.Now()); int(got.Seconds()) != c.wantS {
				t.Errorf("%s: age = %v, want %d s", name, got, c.wantS)
			}
		})
	}
}
