package panel

import (
	"context"
	"sync"
	"time"

	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/roster"
)

const (
	firstYear, lastYear = 2026, 2095 // of a phone's time

	// maxSetBack is how far a phone can set a hardened node's clock behind a time that is known
	// to have passed. More would bring expired tokens and certificates back.
	maxSetBack = time.Hour
)

// A Clock sets the machine's clock from a phone, and confirms it as `outrider clock confirm` does.
type Clock struct {
	Evidence interface {
		VouchedBy() roster.Voucher
		Floor() time.Time
		Suspect() bool
	}
	Helper interface {
		Available() bool
		SetClock(context.Context, time.Time) error
	}
	Now      func() time.Time // the time that the node shows
	Confirm  func(context.Context, time.Time) error
	Hardened func() bool

	mu sync.Mutex
	// passed is the highest floor since the node started. Confirming lowers the floor itself,
	// so small steps back would otherwise add up.
	passed time.Time
}

func (c *Clock) view() wire.NodeClock {
	out := wire.NodeClock{Now: wire.At(c.Now()), State: "confirmed"}
	switch by := c.Evidence.VouchedBy(); {
	case by == roster.VouchedTime:
		out.State = "synchronised"
	case by == roster.VouchedNot, c.Evidence.Suspect():
		out.State = "unconfirmed"
	}
	return out
}

// CheckPhoneTime refuses a phone's time if it is implausible, or if NTP or GPS has synchronised the node.
func CheckPhoneTime(now time.Time, synchronised bool) error {
	switch {
	case now.Year() < firstYear || now.Year() > lastYear:
		return httpd.BadRequest("the year must be from %d to %d; check this device's clock", firstYear, lastYear)
	case synchronised:
		return conflict("the node takes its time from NTP or GPS", "check this device's clock")
	}
	return nil
}

// set takes the time that a phone showed when its request was received. Without the helper, the
// node keeps that time beside the machine's clock.
func (c *Clock) set(ctx context.Context, shown, received time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if floor := c.Evidence.Floor(); floor.After(c.passed) {
		c.passed = floor
	}
	now := shown.Add(time.Since(received))
	if err := CheckPhoneTime(now, c.Evidence.VouchedBy() == roster.VouchedTime); err != nil {
		return err
	}
	if c.Hardened() && c.passed.Sub(now) > maxSetBack {
		return conflict("in a hardened network, the web app cannot set the clock back by more than an hour", "check this device's clock, or ask whoever installed the node")
	}
	ctx = context.WithoutCancel(ctx) // a clock that was set is also confirmed
	if c.Helper.Available() {
		if err := c.Helper.SetClock(ctx, now); err != nil {
			return err
		}
	}
	return c.Confirm(ctx, shown.Add(time.Since(received)))
}
