package roster

import (
	"time"

	"outrider/mesh/identity"
)

const (
	// precision is the largest difference between two times that is not worth a correction.
	precision = 2 * time.Second
	// minDowntime is how far the local clock must be past its last saved reading to show that it
	// ran while the machine was off. A node saves that reading once an hour.
	minDowntime = 75 * time.Minute
)

// A Basis says where the time of a [Clock] comes from.
type Basis uint8

const (
	BasisFloor        Basis = iota // the floor, because the local clock is far behind it
	BasisStopped                   // a local clock that may have stood still while the machine was off
	BasisLocal                     // any other local clock that nothing has confirmed
	BasisReceiver                  // a GPS receiver that contradicts the local clock
	BasisSigned                    // a local clock that agrees with a date that an admin has signed
	BasisNetwork                   // see [Clock.Adopt]
	BasisOperator                  // see [Clock.Overrule] and [Clock.SetByOperator]
	BasisSynchronised              // NTP, or GPS that agrees with the local clock
)

// What the local clock did while the machine was last off. ClockEvidence stores these values.
const (
	hardwareUnknown uint8 = iota
	hardwareStopped
	hardwareRan
)

// Basis returns where the result of Now comes from.
func (c *Clock) Basis() Basis {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	wall, lowest := c.read(now)
	switch {
	case lowest.Sub(wall) >= tolerance:
		return BasisFloor
	case c.certain(now):
		return c.confirmedBy
	case c.followsReceiver(now):
		return BasisReceiver
	case c.voucher(wall, lowest) != VouchedNot:
		return BasisSigned
	case c.hardware == hardwareStopped:
		return BasisStopped
	}
	return BasisLocal
}

// Local returns the reading of the local clock, without any correction.
func (c *Clock) Local() time.Time { return c.now().Round(0) }

// Rebooted tells the clock that the machine has been off since the local clock showed
// lastReading. Call it after Restore. A board without a clock battery resumes at about that
// reading, and so agrees with the dates that admins signed back then. Such dates then no longer
// make the clock trusted.
func (c *Clock) Rebooted(lastReading time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hardware = hardwareStopped
	if c.shift == 0 && c.Local().Sub(lastReading) >= minDowntime {
		c.hardware = hardwareRan
	}
}

// Adopt takes a time that an admin's node has just stated and an independent clock has
// confirmed. That time is trusted, and stands in for the local clock until somebody sets that.
// It is not proven, so NTP or a later call can take it back. Adopt refuses it if this node's own
// NTP, GPS or operator has decided, if a later time is proven, or if it is over an hour ahead of a
// local clock that is known to be set.
func (c *Clock) Adopt(t time.Time) (adopted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	defer c.announceChange(c.snapshot(now))
	wall, lowest := c.read(now)
	decidedHere := c.certain(now) && !c.hasAdopted(now)
	signed := c.voucher(wall, lowest) != VouchedNot && !c.certain(now)
	overrunsSetClock := (signed || c.hardware == hardwareRan) && t.Sub(wall) > agreement
	if decidedHere || overrunsSetClock || c.proven.on(now).Sub(t) > time.Minute {
		return false
	}
	c.refute(t, now)
	c.floor, c.followed, c.under = c.proven, bound{mark: now}, VouchedAdmin
	c.floor.raise(t, now, identity.KeyID{})
	c.correct(t, now)
	c.by, c.sourced, c.confirmedBy = VouchedAdmin, true, BasisNetwork
	return true
}

func (c *Clock) hasAdopted(now time.Time) bool {
	return c.certain(now) && c.confirmedBy == BasisNetwork
}

// SetByOperator takes the time from the operator, which outranks all other evidence. If the
// local clock differs, that time stands in for it until somebody sets it.
func (c *Clock) SetByOperator(t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	defer c.announceChange(c.snapshot(now))
	c.overrule(t, now)
}

func (c *Clock) overrule(t, now time.Time) {
	c.proven = bound{mark: now}
	c.settle(t, now, VouchedAdmin)
	c.correct(t, now)
	c.by, c.sourced, c.confirmedBy = VouchedAdmin, true, BasisOperator
}

// correct makes t stand in for the local clock, unless that shows t already.
func (c *Clock) correct(t, now time.Time) {
	c.shift, c.shifted, c.shiftByGPS = t.Round(0).Sub(now.Round(0)), now, false
	if c.shift.Abs() <= precision {
		c.shift = 0
	}
}

// isShifted reports whether another time stands in for the local clock at a reading. That ends
// when the local clock is set.
func (c *Clock) isShifted(now time.Time) bool {
	step := now.Round(0).Sub(c.shifted.Round(0)) - now.Sub(c.shifted)
	return c.shift != 0 && step.Abs() <= precision
}

// followsReceiver reports whether an unconfirmed GPS time stands in for the local clock.
func (c *Clock) followsReceiver(now time.Time) bool { return c.shiftByGPS && c.isShifted(now) }
