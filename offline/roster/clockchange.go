package roster

import "time"

// Changed returns a channel that is closed when new evidence moves Now by a second or more, or
// changes Trusted or its reason, and at each call of Stepped.
func (c *Clock) Changed() <-chan struct{} { return c.changed.Next() }

// Stepped tells the clock that the local clock was set.
func (c *Clock) Stepped() { c.changed.Notify() }

// A clockSnapshot holds the results of Now and Trusted at one reading of the local clock.
type clockSnapshot struct {
	local, shown time.Time
	trusted      bool
	confirmedBy  Basis
}

func (c *Clock) snapshot(local time.Time) clockSnapshot {
	wall, lowest := c.read(local)
	return clockSnapshot{local, later(wall, lowest), c.voucher(wall, lowest) != VouchedNot, c.confirmedBy}
}

// announceChange wakes the waiters on Changed if the clock differs from before. The caller holds mu.
func (c *Clock) announceChange(before clockSnapshot) {
	after := c.snapshot(before.local)
	if after.trusted != before.trusted || after.confirmedBy != before.confirmedBy || after.shown.Sub(before.shown).Abs() >= time.Second {
		c.changed.Notify()
	}
}
