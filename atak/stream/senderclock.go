package stream

import "time"

const (
	// minSenderSkew is the smallest difference that is corrected. A smaller one may be a delay.
	minSenderSkew = 30 * time.Second
	// Fixes are live once liveFixes in a row, over liveSpan or more, have the same delay within liveJitter.
	liveFixes  = 3
	liveSpan   = 20 * time.Second
	liveJitter = 5 * time.Second
)

// A SenderClock estimates the clock of a sender that dates its fixes but never states its time.
// One early date may mean a slow clock or an old fix. But the dates of live fixes advance as fast
// as the fixes arrive, unlike those of a backlog or of a repeated fix. A constant delay cannot be
// told from a slow clock.
//
// The zero value assumes the local clock. It is not safe for concurrent use.
type SenderClock struct {
	known    clockReading // zero until fixes were live
	runStart clockReading // the first of the latest fixes that have the same delay
	runFixes int
	last     time.Time // the date of the previous fix
}

// A clockReading is a sender's date, and its arrival on the monotonic clock.
type clockReading struct{ date, arrived time.Time }

func (r clockReading) now() time.Time { return r.date.Add(time.Since(r.arrived)) }

// Observe takes the date of a fix that has just arrived.
func (c *SenderClock) Observe(date time.Time) {
	if date.Equal(c.last) {
		return
	}
	c.last = date
	reading := clockReading{date, time.Now()}
	if c.runFixes == 0 || date.Sub(c.runStart.now()).Abs() > liveJitter {
		c.runStart = reading
		c.runFixes = 0
	}
	c.runFixes++
	live := c.runFixes >= liveFixes && time.Since(c.runStart.arrived) >= liveSpan
	underestimated := !c.known.arrived.IsZero() && date.After(c.known.now())
	if live || underestimated {
		c.known = reading
	}
}

// Skew returns what must be added to a fix's date to convert it to the local clock, which shows
// now. It never moves a date away from now, because the sender's clock may just have been corrected.
func (c *SenderClock) Skew(date, now time.Time) time.Duration {
	if c.known.arrived.IsZero() {
		return 0
	}
	skew := now.Sub(c.known.now()).Round(time.Second)
	if skew.Abs() < minSenderSkew || date.Add(skew).Sub(now).Abs() >= date.Sub(now).Abs() {
		return 0
	}
	return skew
}
