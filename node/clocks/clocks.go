// Package clocks decides whether the node's clock is trusted, and measures the node's downtime.
// Start with [Clock], which adds the kernel's synchronisation status to [roster.Clock]. The
// type [Set] is a more lenient clock, which decides whether a join link has expired.
//
// The package uses three terms:
//
//   - A clock is suspect if it shows a time before its floor. The floor is the latest time that
//     is known to have passed.
//   - A clock is trusted if NTP, GPS, the operator, the network or a time signed by an admin
//     supports it.
//   - A clock is corroborated if it is trusted on evidence that cannot have come from the clock
//     itself. This is stricter, because an admin's node may have signed a time that it read
//     from this same clock.
//
// Invariants:
//
//   - The time of an ordinary member or a phone changes only [Clock.Shown], never Now.
//   - Downtime is counted only when the clock is corroborated, and only from a date that was
//     saved under a trusted clock. Otherwise, correcting a clock that read 1970 would expire
//     all messages. The cost is that some messages are stored longer.
//   - If the node joins a network under an untrusted clock, the join link is checked again when
//     the clock is right. If the link had expired, the join is void: the node keeps its data,
//     but connects to no peer until it has a new join link. An admin's confirmation makes the
//     join final.
package clocks

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"outrider/mesh/identity"
	"outrider/node/internal/base/sleep"
	"outrider/offline/roster"
)

// Look is the interval at which a node checks whether its clock can be trusted.
const Look = 10 * time.Second

// A Clock is the clock of a running node. The clock becomes trusted in any of four cases: the
// kernel reports that it is synchronised by NTP or GPS, an admin has signed a time that agrees
// with it, the operator confirms it, or it adopts the network's confirmed time.
type Clock struct {
	*roster.Clock
	started      time.Time
	synced       func() bool
	pollInterval time.Duration
	provisional  atomic.Pointer[provisional]

	mu    sync.Mutex
	saved time.Time // when the node was last up; zero if no downtime remains to be counted
}

// New returns the clock of a node that starts now. The function synced reports whether the
// system clock is synchronised. Await calls that function every pollInterval.
func New(c *roster.Clock, synced func() bool, pollInterval time.Duration) *Clock {
	return &Clock{Clock: c, started: time.Now(), synced: synced, pollInterval: pollInterval}
}

// checkKernel marks the clock as trusted if the kernel reports it synchronised.
func (c *Clock) checkKernel() {
	if c.Clock.VouchedBy() != roster.VouchedTime && c.synced() {
		c.Vouch()
	}
}

// VouchedBy returns the best evidence that the clock is right. It checks the kernel first,
// because NTP is better evidence than an admin's signed time and may have synchronised later.
func (c *Clock) VouchedBy() roster.Voucher {
	c.checkKernel()
	return c.Clock.VouchedBy()
}

// Receive passes a time from the node's GPS receiver to the underlying clock. It does nothing
// if the kernel or an earlier GPS reading has already made the clock trusted.
func (c *Clock) Receive(t time.Time) {
	if c.VouchedBy() != roster.VouchedTime {
		c.Clock.Receive(t)
	}
}

// Disputed is [roster.Clock.Disputed], but checks the kernel first: a synchronised clock ends
// the dispute.
func (c *Clock) Disputed() (signer identity.KeyID, date time.Time) {
	_, date = c.Clock.Disputed()
	if !date.IsZero() {
		c.checkKernel()
	}
	return c.Clock.Disputed()
}

// TimeOff returns the node's downtime: the wall time since lastUp, when the node last ran. The
// result is certain only if the clock is corroborated, is not suspect and is not before lastUp.
// If the clock is suspect or not corroborated, TimeOff remembers lastUp, so that
// [Clock.Uncounted] can return the downtime later.
func (c *Clock) TimeOff(lastUp time.Time) (off time.Duration, certain bool) {
	c.checkKernel()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Suspect() || !c.Corroborated() {
		c.saved = lastUp
		return 0, false
	}
	off = c.Now().Sub(lastUp)
	return off, off >= 0
}

// Await returns true when the clock is trusted, or false when ctx ends. The function changed
// must return a channel that is closed when an admin's signed time may have arrived.
func (c *Clock) Await(ctx context.Context, changed func() <-chan struct{}) bool {
	return c.await(ctx, changed, c.Trusted)
}

// AwaitCorroborated is like Await, but waits until the clock is corroborated: trusted on
// evidence that cannot have come from the clock itself.
func (c *Clock) AwaitCorroborated(ctx context.Context, changed func() <-chan struct{}) bool {
	return c.await(ctx, changed, c.Corroborated)
}

func (c *Clock) await(ctx context.Context, changed func() <-chan struct{}, isReady func() bool) bool {
	tick := time.NewTimer(sleep.Aligned(c.pollInterval))
	defer tick.Stop()
	for {
		rosterChanged := changed()
		c.checkKernel()
		if isReady() && !c.Suspect() {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-rosterChanged:
		case <-tick.C:
			tick.Reset(sleep.Aligned(c.pollInterval))
		}
	}
}

// Uncounted returns the downtime that TimeOff could not determine when the node started. If
// TimeOff left no downtime uncounted, ok is false and the duration is meaningless.
func (c *Clock) Uncounted() (off time.Duration, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.Now().Sub(c.saved) - time.Since(c.started), !c.saved.IsZero()
}

// Ran returns the node's uptime, and reports whether the clock was stepped (set to another
// time) since the start. A step shows as a difference between wall time and monotonic time, or
// between Now and the local clock.
func (c *Clock) Ran() (ran time.Duration, stepped bool) {
	ran = time.Since(c.started)
	set := (time.Now().Round(0).Sub(c.started.Round(0)) - ran).Abs() > time.Minute
	corrected := c.Now().Sub(c.Local()).Abs() > time.Minute
	return ran, set || corrected
}

// Set is the lenient clock that decides whether a join link has expired. It is named for its
// rule: it trusts any system clock that has been set, even without evidence that the time is
// right. It distrusts only a clock that is before its floor, as on a machine without a clock
// battery. Such a machine accepts an expired link, but its neighbours still check the link's
// certificate against their own clocks.
type Set struct{ *roster.Clock }

var _ identity.Clock = Set{}

// Trusted reports whether the clock has reached its floor, the latest time known to have passed.
func (c Set) Trusted() bool { return !c.Suspect() }

// Certain reports whether the clock is trusted in the stricter sense of [Clock]. If it is not,
// a join link that is accepted now is marked, and is checked again later.
func (c Set) Certain() bool { return c.Clock.Trusted() || KernelSynced() }

// KernelSynced reports whether NTP or a GPS daemon disciplines the kernel's clock (adjtimex(2)).
func KernelSynced() bool {
	var t unix.Timex
	state, err := unix.Adjtimex(&t)
	return err == nil && state != unix.TIME_ERROR && t.Status&unix.STA_UNSYNC == 0
}
