// Package clocks decides whether the node's clock is trusted, and measures the node's
// downtime.
//
// Invariants:
//
//   - Downtime counts once the clock is corroborated, and only from a date that a trusted clock
//     has written. Otherwise a clock that read 1970 would expire all messages when it is
//     set. Cost: some bundles live longer.
//   - A join with an untrusted clock is checked again when the clock is right. A late one
//     is void: the node connects to no peer until it has a new join link, and keeps what it
//     holds. An admin's confirmation settles it.
package clocks

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"outrider/mesh/identity"
	"outrider/offline/roster"
)

// Look is how often a node asks whether its clock can be trusted now.
const Look = 10 * time.Second

// A Clock is a node's clock from its start on. It becomes trusted when the kernel says
// that NTP or GPS disciplines it, when an admin signed a time that agrees with it, or when
// the operator confirms it.
type Clock struct {
	*roster.Clock
	started time.Time
	synced  func() bool
	look    time.Duration

	mu    sync.Mutex
	saved time.Time // when the node was last up, zero if there is nothing to count
}

// New makes the clock of a node that starts now. synced tells whether something
// disciplines the clock below c, and is asked every so often.
func New(c *roster.Clock, synced func() bool, look time.Duration) *Clock {
	return &Clock{Clock: c, started: time.Now(), synced: synced, look: look}
}

// confirm takes the kernel's word for the time.
func (c *Clock) confirm() {
	if c.Clock.VouchedBy() != roster.VouchedTime && c.synced() {
		c.Vouch()
	}
}

// VouchedBy asks the kernel once more: NTP may have found its servers after an
// admin's time had made the clock trusted.
func (c *Clock) VouchedBy() roster.Voucher {
	c.confirm()
	return c.Clock.VouchedBy()
}

// Receive takes the time of the node's GPS receiver, unless the kernel or an earlier
// reading has confirmed the clock.
func (c *Clock) Receive(t time.Time) {
	if c.VouchedBy() != roster.VouchedTime {
		c.Clock.Receive(t)
	}
}

// Disputed asks the kernel first: its word ends a dispute.
func (c *Clock) Disputed() (signer identity.KeyID, date time.Time) {
	if _, date = c.Clock.Disputed(); !date.IsZero() {
		c.confirm()
	}
	return c.Clock.Disputed()
}

// TimeOff tells how long the node was switched off, by the wall clock, and whether
// that can be believed: the clock is not below its floor, and something better than a
// battery has set it. Otherwise it remembers the date for Uncounted.
func (c *Clock) TimeOff(saved time.Time) (off time.Duration, certain bool) {
	c.confirm()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Suspect() || !c.Corroborated() {
		c.saved = saved
		return 0, false
	}
	off = c.Now().Sub(saved)
	return off, off >= 0
}

// Await returns true once the clock can be trusted, and false when ctx has ended.
// changed is closed when an admin may have signed a time.
func (c *Clock) Await(ctx context.Context, changed func() <-chan struct{}) bool {
	return c.await(ctx, changed, c.Trusted)
}

// AwaitCorroborated is Await until the clock is corroborated too.
func (c *Clock) AwaitCorroborated(ctx context.Context, changed func() <-chan struct{}) bool {
	return c.await(ctx, changed, c.Corroborated)
}

func (c *Clock) await(ctx context.Context, changed func() <-chan struct{}, good func() bool) bool {
	tick := time.NewTicker(c.look)
	defer tick.Stop()
	for {
		news := changed()
		c.confirm()
		if good() && !c.Suspect() {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-news:
		case <-tick.C:
		}
	}
}

// Uncounted is how long the node was off, if TimeOff could not tell that yet.
func (c *Clock) Uncounted() (off time.Duration, some bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.Now().Sub(c.saved) - time.Since(c.started), !c.saved.IsZero()
}

// Ran is how long the node has been up. stepped tells whether the clock was set since:
// wall time and elapsed time disagree.
func (c *Clock) Ran() (ran time.Duration, stepped bool) {
	ran = time.Since(c.started)
	return ran, (time.Now().Round(0).Sub(c.started.Round(0)) - ran).Abs() > time.Minute
}

// Set is the clock by which a link's expiry is judged: one that has been set,
// confirmed or not. Only a clock below its floor, as that of a board without a battery,
// lets an ended link pass; its neighbours judge the certificate in it by their own
// clocks.
type Set struct{ *roster.Clock }

var _ identity.Clock = Set{}

// Trusted reports whether the clock is not below its floor.
func (c Set) Trusted() bool { return !c.Suspect() }

// Certain reports whether something better than a battery vouches for the time;
// without, what the clock lets in is marked and judged again.
func (c Set) Certain() bool { return c.Clock.Trusted() || KernelSynced() }

// KernelSynced reports whether something disciplines the kernel's clock: NTP, or a
// daemon that listens to GPS (adjtimex(2)).
func KernelSynced() bool {
	var t unix.Timex
	state, err := unix.Adjtimex(&t)
	return err == nil && state != unix.TIME_ERROR && t.Status&unix.STA_UNSYNC == 0
}
