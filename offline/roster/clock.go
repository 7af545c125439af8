package roster

import (
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/wake"
)

const (
	// agreement is how near an independent time must be for the local clock to
	// count as right.
	agreement = time.Hour
	// tolerance is how far the local clock may be below the floor. It is just under an
	// hour, so that a clock set for the wrong time zone is noticed.
	tolerance = agreement - 5*time.Minute
)

// A Voucher says what a clock is trusted for. The later ones are better.
type Voucher uint8

const (
	VouchedNot   Voucher = iota // nothing has confirmed it
	VouchedAdmin                // a time that an admin signed agrees with it, or the operator says so
	VouchedTime                 // NTP or GPS
)

// A bound is a time that moves on with elapsed time. That is monotonic where the
// clock's readings are, so setting the clock does not move it.
type bound struct {
	at, mark time.Time      // it was at when the local clock read mark
	signer   identity.KeyID // the admin on whose word alone it rests, or zero
}

func (b bound) on(now time.Time) time.Time { return b.at.Add(max(0, now.Sub(b.mark))) }

func (b *bound) raise(t, now time.Time, signer identity.KeyID) {
	if t.After(b.on(now)) {
		*b = bound{t.Round(0), now, signer}
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// A Clock is the node's clock for certificates: the local clock, but never earlier
// than a floor, so that setting it back revives nothing that has expired.
//
// The floor rises to what NTP or GPS say, and to a date that an admin has signed once
// the local clock has reached it. A signed date ahead of the local clock is one signer's
// claim. It is followed only if something else shows that the local clock is behind, and
// only until its signer is removed or NTP, GPS or the operator contradict it.
//
// It is safe for concurrent use.
type Clock struct {
	now     func() time.Time
	changed wake.Signal

	mu       sync.Mutex
	proven   bound   // the part of the floor that only the operator can take back
	floor    bound   // kept from the last run, or reached by the local clock
	followed bound   // a claim of this run that the local clock has not reached
	under    Voucher // who raised the highest of them
	by       Voucher // the best of those who agreed with now()
	sourced  bool    // NTP, GPS, the operator or the network's time is among them

	confirmedBy Basis // which of those, while sourced is set
	hardware    uint8 // hardwareUnknown, hardwareStopped or hardwareRan

	shift      time.Duration // from the local clock to the time that stands in for it
	shifted    time.Time     // the reading at which that was measured
	shiftByGPS bool          // that time is an unconfirmed GPS receiver's

	created time.Time                    // of the network
	claims  map[identity.KeyID]time.Time // each admin's latest date
	removed map[identity.KeyID]bool      // admins whose dates count no more
	highest time.Time                    // of all signed dates and former floors
	refuted time.Time                    // no claim up to this is followed
	signs   func() bool                  // an admin signs by this very clock
}

// NewClock returns a clock over now, with the floor kept from the last run.
// It is not trusted until Observe or Confirm makes it so.
func NewClock(now func() time.Time, floor time.Time) *Clock {
	mark := now()
	return &Clock{
		now: now, proven: bound{mark: mark}, floor: bound{at: floor.Round(0), mark: mark}, followed: bound{mark: mark},
		claims: map[identity.KeyID]time.Time{}, removed: map[identity.KeyID]bool{},
		signs: func() bool { return false },
	}
}

// Now returns the larger of the local clock and the floor.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return later(c.read(c.now())).UTC()
}

// read returns the local clock and the floor at a reading. The local clock includes its shift.
func (c *Clock) read(now time.Time) (wall, lowest time.Time) {
	wall = now.Round(0)
	if c.isShifted(now) {
		wall = wall.Add(c.shift)
	}
	return wall, later(c.floor.on(now), c.followed.on(now))
}

// Lowest returns the time before which it cannot be, whatever the local clock
// shows, if no admin has signed a wrong date: the floor, or a claim beyond it that
// nothing has refuted.
func (c *Clock) Lowest() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, lowest := c.read(c.now())
	_, date := c.topClaim()
	return later(lowest, date).UTC()
}

// Highest returns the latest date that an admin has signed, right or wrong. A
// certificate that begins before it counts as begun: one that was issued by a fast
// clock has replaced its holder's last one, and nothing can replace it in turn.
func (c *Clock) Highest() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.highest
}

// voucher returns who vouches for the local clock. Whoever agreed with it did so
// when it was near the floor, and both move on alike: a clock that has left the
// floor behind was set since, and nobody has vouched for that.
func (c *Clock) voucher(wall, lowest time.Time) Voucher {
	if wall.Sub(lowest) > agreement {
		return VouchedNot
	}
	return c.by
}

// certain reports whether the word of NTP, GPS, the operator or the network still holds.
func (c *Clock) certain(now time.Time) bool {
	return c.sourced && c.voucher(c.read(now)) != VouchedNot
}

// Trusted reports whether the time was confirmed since the clock was made, and
// since it was last set by more than an hour.
func (c *Clock) Trusted() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.voucher(c.read(c.now())) != VouchedNot
}

// Corroborated is Trusted by evidence that cannot have come from this very clock, as a date
// signed on an admin's node can. What cannot be undone, such as expiring messages, needs it.
func (c *Clock) Corroborated() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	wall, lowest := c.read(now)
	proven := c.voucher(wall, lowest) != VouchedNot && later(wall, lowest).Sub(c.proven.on(now)) <= agreement
	return proven || c.hasAdopted(now)
}

// VouchedBy returns the best of what vouches for Now as it stands: for the
// local clock, or, where that is behind, for the floor. An old time that an
// admin signed is only a bound.
func (c *Clock) VouchedBy() Voucher {
	c.mu.Lock()
	defer c.mu.Unlock()
	wall, lowest := c.read(c.now())
	switch _, date := c.topClaim(); {
	case date.Sub(later(wall, lowest)) > agreement:
		return VouchedNot
	case !wall.Before(lowest):
		return c.voucher(wall, lowest)
	case c.under == VouchedTime:
		return VouchedTime
	case lowest.Sub(wall) <= agreement:
		return min(c.by, VouchedAdmin)
	}
	return VouchedNot
}

// Suspect reports whether the local clock stands about an hour or more below the floor:
// show it, and issue no certificates.
func (c *Clock) Suspect() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	wall, lowest := c.read(c.now())
	return lowest.Sub(wall) >= tolerance
}

// Disputed returns a date that an admin has signed and that is more than an hour
// ahead of Now. Either clock may be the wrong one. The date is zero if there is none,
// or if NTP, GPS or the operator has decided.
func (c *Clock) Disputed() (signer identity.KeyID, date time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if signer, date = c.topClaim(); date.Sub(later(c.read(c.now()))) > agreement {
		return signer, date.UTC()
	}
	return identity.KeyID{}, time.Time{}
}

// topClaim returns the latest claim that is not refuted.
func (c *Clock) topClaim() (signer identity.KeyID, date time.Time) {
	for id, t := range c.claims {
		if t.After(date) && t.After(c.refuted) {
			signer, date = id, t
		}
	}
	return signer, date
}

// Observe takes a time that an admin signed, once the signature has been
// checked. It makes the clock trusted only if the local clock agrees: the object
// may be weeks old, so a local clock far ahead of it may be right or years off. A
// roster tells its clock who signed; all times given here count as one signer's.
func (c *Clock) Observe(signed time.Time) { c.observe(identity.KeyID{}, signed) }

func (c *Clock) observe(signer identity.KeyID, signed time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.announceChange(c.snapshot(c.now()))
	if c.highest = later(c.highest, signed); c.removed[signer] {
		return
	}
	now := c.now()
	c.claims[signer] = later(c.claims[signer], c.reach(signed, now))
	c.weigh(now)
}

// reach raises the floor to a signed date if the local clock has reached it. It returns
// the date, less the tolerance by which it may be ahead.
func (c *Clock) reach(signed, now time.Time) time.Time {
	wall, lowest := c.read(now)
	if signed.Sub(wall) <= agreement {
		mayHaveStopped := c.hardware == hardwareStopped && !c.followsReceiver(now)
		if wall.Sub(signed) <= agreement && !mayHaveStopped {
			if c.voucher(wall, lowest) == VouchedNot {
				c.by, c.sourced = VouchedNot, false // they spoke before the clock was set
			}
			c.by = max(c.by, VouchedAdmin)
		}
		if signed.After(wall) {
			signed = wall
		}
		c.floor.raise(signed, now, identity.KeyID{})
		corrected := c.isShifted(now) && !c.shiftByGPS                  // perhaps by the same admin
		if signed.After(c.proven.on(now)) && !c.signs() && !corrected { // else both may be one clock's word
			c.proven.raise(signed, now, identity.KeyID{})
		}
	}
	return signed
}

// weigh follows the latest claim if the local clock is shown to be behind.
func (c *Clock) weigh(now time.Time) {
	wall, lowest := c.read(now)
	switch signer, date := c.topClaim(); {
	case date.Sub(wall) <= agreement || !date.After(lowest):
	case c.certain(now):
		if date.Sub(lowest) > agreement {
			c.refuted = date
		}
	case lowest.Sub(wall) >= agreement || c.outvoted(wall):
		c.followed, c.under = bound{date, now, signer}, VouchedAdmin
	}
}

// outvoted reports whether two admins are ahead of the local clock. A board without a battery
// often starts with the time at which it was switched off, which its floor does not give away.
// The dates of users' prekeys are no evidence: they may all follow one admin's clock.
func (c *Clock) outvoted(wall time.Time) bool {
	admins := 0
	for _, t := range c.claims {
		if t.Sub(wall) > agreement && t.After(c.refuted) {
			admins++
		}
	}
	return admins >= 2
}

// found takes the time at which the network was made: a clock before it was never set.
func (c *Clock) found(created time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.announceChange(c.snapshot(c.now()))
	if created = created.Add(-agreement); created.After(c.refuted) {
		c.created = created
		c.floor.raise(created, c.now(), identity.KeyID{})
	}
}

// forget drops the dates of a removed admin, and a floor that rests on them.
func (c *Clock) forget(signer identity.KeyID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.announceChange(c.snapshot(c.now()))
	now := c.now()
	c.removed[signer] = true
	delete(c.claims, signer)
	if c.followed.signer == signer {
		c.followed = bound{mark: now}
	}
	if c.floor.signer == signer {
		c.floor = c.proven
		c.floor.raise(c.created, now, identity.KeyID{})
	}
	c.weigh(now)
}

// Confirm takes a time from GPS or NTP. If the local clock agrees with it the
// clock is trusted; if it is behind, the floor is raised and the clock is
// trusted; if it is ahead, somebody has to set it. A floor that rests on signed dates
// alone comes down to t. NTP and GPS can be forged, so a proven one does not.
func (c *Clock) Confirm(t time.Time) (agrees bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.announceChange(c.snapshot(c.now()))
	return c.confirm(t, c.now())
}

func (c *Clock) confirm(t, now time.Time) (agrees bool) {
	wall := now.Round(0)
	if c.proven.on(now).Sub(t) < agreement {
		c.settle(t, now, VouchedTime)
		if wall.Sub(t) <= agreement {
			c.by, c.sourced, c.confirmedBy = VouchedTime, true, BasisSynchronised
		}
		if wall.Sub(t).Abs() <= agreement {
			c.correct(t, now)
		}
	}
	return wall.Sub(t).Abs() <= agreement
}

// Receive takes the time of a GPS receiver. If the local clock agrees, that is Confirm.
// If not, the receiver's time stands in for the local clock, and like it is not trusted
// until an admin's date agrees: the signal can be forged, and a trusted clock that is
// ahead expires messages.
func (c *Clock) Receive(t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.announceChange(c.snapshot(c.now()))
	now := c.now()
	wall, lowest := c.read(now)
	switch shift := t.Sub(now.Round(0)); {
	case c.certain(now) && t.Sub(wall).Abs() > agreement: // also if it agrees with a corrected local clock
	case shift.Abs() <= agreement:
		c.confirm(t, now)
	case c.certain(now) || c.proven.on(now).Sub(t) >= agreement:
	default:
		c.shift, c.shifted, c.shiftByGPS = shift, now, true
		if t.Sub(wall).Abs() > agreement {
			c.by, c.sourced = VouchedNot, false
		}
		if c.refute(t, now); lowest.Sub(t) >= agreement {
			c.floor, c.followed = c.proven, bound{mark: now}
			c.floor.raise(t, now, identity.KeyID{})
		}
		for _, signed := range c.claims {
			c.reach(signed, now)
		}
	}
}

// Vouch takes somebody's word that the local clock is right as it stands, such
// as the kernel's that NTP or GPS disciplines it.
func (c *Clock) Vouch() {
	c.Confirm(c.now())
}

// Overrule takes the time from the operator. If the local clock agrees with it, that
// outranks all other evidence; if not, nothing changes.
func (c *Clock) Overrule(t time.Time) (agrees bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.announceChange(c.snapshot(c.now()))
	now := c.now()
	if now.Round(0).Sub(t).Abs() > agreement {
		return false
	}
	c.overrule(now, now)
	return true
}

// refute marks the dates beyond a time as wrong.
func (c *Clock) refute(t, now time.Time) {
	if _, lowest := c.read(now); lowest.Sub(t) > agreement {
		c.highest = later(c.highest, lowest) // certificates may have been issued by it
	}
	if c.highest.Sub(t) > agreement {
		c.refuted = c.highest
	}
}

// settle puts the floor to a time that is believed.
func (c *Clock) settle(t, now time.Time, by Voucher) {
	c.refute(t, now)
	c.shift = 0
	c.proven.raise(t, now, identity.KeyID{})
	c.floor, c.followed, c.under = c.proven, bound{mark: now}, by
}

// Floor returns what to keep for the next start: the floor moved on by the
// time that has passed, and the local time once that is trusted. An untrusted
// local clock leaves no trace, or one wrong minute in 2036 would last.
func (c *Clock) Floor() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	wall, lowest := c.read(c.now())
	if c.voucher(wall, lowest) != VouchedNot {
		return later(wall, lowest).UTC()
	}
	return lowest.UTC()
}

// ClockEvidence is what a clock keeps for the next start beside its floor. Times are
// Unix seconds. Without it all of the floor can be taken back by NTP or GPS.
type ClockEvidence struct {
	Proven  int64          `cbor:"1,keyasint"`
	Highest int64          `cbor:"2,keyasint"`
	Refuted int64          `cbor:"3,keyasint"`
	Signer  identity.KeyID `cbor:"4,keyasint"` // on whose word the floor rests

	Hardware uint8 `cbor:"5,keyasint,omitempty"` // whether the local clock ran while the machine was last off
	Shifted  int64 `cbor:"6,keyasint,omitempty"` // the confirmed time that stood in for the local clock, or 0
}

// Evidence returns what to keep with Floor.
func (c *Clock) Evidence() ClockEvidence {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	e := ClockEvidence{Proven: c.proven.on(now).Unix(), Highest: c.highest.Unix(), Refuted: c.refuted.Unix(), Signer: c.floor.signer}
	e.Hardware = c.hardware
	if c.isShifted(now) && !c.shiftByGPS {
		e.Shifted = now.Add(c.shift).Unix()
	}
	if c.followed.on(now).After(c.floor.on(now)) {
		e.Signer = c.followed.signer
	}
	return e
}

// Restore takes the evidence of the last run, before a roster is made. signs tells
// whether an admin's key is on this node.
func (c *Clock) Restore(e ClockEvidence, signs func() bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	c.signs, c.floor.signer = signs, e.Signer
	c.highest, c.refuted = later(c.highest, time.Unix(e.Highest, 0)), later(c.refuted, time.Unix(e.Refuted, 0))
	c.proven.raise(time.Unix(e.Proven, 0), now, identity.KeyID{})
	c.floor.raise(time.Unix(e.Proven, 0), now, identity.KeyID{})
	c.hardware = e.Hardware
	if last := time.Unix(e.Shifted, 0); last.After(now) {
		// Nobody has set the local clock. Resume where the last run ended, as a stopped clock does.
		c.correct(last, now)
		c.hardware = hardwareStopped
	}
}
