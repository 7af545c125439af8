package clocks

import (
	"time"

	"outrider/offline/roster"
)

// maxShownError is how far the shown time may be from Now and still share its trust.
const maxShownError = 10 * time.Minute

// A provisional time comes from other members or from a phone.
type provisional struct {
	now      func() time.Time
	seconded bool // two independent sources agree on it
}

// Show makes Shown return the result of now, or that of Now again if now is nil. seconded says
// that two independent sources agree on that time. Show wakes the waiters on Changed.
func (c *Clock) Show(now func() time.Time, seconded bool) {
	c.provisional.Store(&provisional{now, seconded})
	c.Stepped()
}

// Shown returns the best estimate of the time, for display and timestamps. It may be
// provisional, so never erase anything or judge a credential by it: use Now for that.
func (c *Clock) Shown() time.Time {
	if p := c.provisional.Load(); p != nil && p.now != nil && c.Clock.Basis() != roster.BasisOperator {
		return p.now().UTC()
	}
	return c.Now()
}

// ShownTrusted reports whether the clock is trusted and no provisional time contradicts it.
func (c *Clock) ShownTrusted() bool {
	return c.Trusted() && c.Shown().Sub(c.Now()).Abs() <= maxShownError
}

// Latest returns the later of Now and Shown. A device renews its keys by it, because an early
// renewal costs little and a late one cuts the device off.
func (c *Clock) Latest() time.Time {
	now, shown := c.Now(), c.Shown()
	if shown.After(now) {
		return shown
	}
	return now
}

// LatestSeconded is Latest if two independent sources agree on the shown time and the clock is
// not trusted, and otherwise Now. An admin's node renews the certificates of others by it.
func (c *Clock) LatestSeconded() time.Time {
	if p := c.provisional.Load(); p != nil && p.seconded && !c.Trusted() {
		return c.Latest()
	}
	return c.Now()
}

// Basis is [roster.Clock.Basis], but checks the kernel first. byKernel tells NTP from the node's
// own GPS receiver.
func (c *Clock) Basis() (basis roster.Basis, byKernel bool) {
	c.checkKernel()
	return c.Clock.Basis(), c.synced()
}
