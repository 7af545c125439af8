// Package clocks decides whether the node's clock is trusted, and measures the node's downtime.
// Start with [Clock], which adds the kernel's synchronisation status to [roster.Clock]. [Set]
// is the more lenient clock for the expiry of links.
//
// Invariants:
//
//   - Downtime counts once the clock is corroborated, and only from a date that a trusted clock
//     has written. Otherwise a clock that read 1970 would expire all messages when it is set.
//     The cost is that some bundles live longer.
//   - A join under an untrusted clock is checked again when the clock is right. If the link had
//     expired, the join is void: the node connects to no peer until it has a new join link, and
//     keeps its data. An admin's confirmation makes the join final.
package clocks

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"outrider/mesh/identity"
	"outrider/offline/roster"
)

// Look is how often a node checks whether its clock can be trusted.
const Look = 10 * time.Second

// A Clock is the clock of a running node. It becomes trusted when the kernel reports that NTP
// or GPS disciplines it, when an admin has signed a time that agrees with it, or when the
// operator confirms it.
type Clock struct {
	*roster.Clock
	started      time.Time
	synced       func() bool
	pollInterval time.Duration

	mu    sync.Mutex
	saved time.Time // when the node was last up; zero if no downtime remains to be counted
}

// New returns the clock of a node that starts now. synced reports whether the system clock is
// disciplined, and Await polls it at the interval look.
func New(c *roster.Clock, synced func() bool, look time.Duration) *Clock {
	return &Clock{Clock: c, started: time.Now(), synced: synced, pollInterval: look}
}

// checkKernel marks the clock as trusted if the kernel reports it synchronised.
func (c *Clock) checkKernel() {
	if c.Clock.VouchedBy() != roster.VouchedTime && c.synced() {
		c.Vouch()
	}
}

// VouchedBy returns the best evidence for the clock. It checks the kernel first, because NTP
// may have found its servers after an admin's signed time made the clock trusted.
func (c *Clock) VouchedBy() roster.Voucher {
	c.checkKernel()
	return c.Clock.VouchedBy()
}

// Receive takes the time of the node's GPS receiver, unless the kernel or an earlier
// reading has confirmed the clock.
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

// TimeOff returns the node's downtime since saved, by the wall clock. certain is true if the
// clock is corroborated and not below its floor. Otherwise TimeOff remembers saved for
// Uncounted.
func (c *Clock) TimeOff(saved time.Time) (off time.Duration, certain bool) {
	c.checkKernel()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Suspect() || !c.Corroborated() {
		c.saved = saved
		return 0, false
	}
	off = c.Now().Sub(saved)
	return off, off >= 0
}

// Await returns true once the clock is trusted, or false when ctx ends. changed returns a
// channel that is closed when an admin's signed time may have arrived.
func (c *Clock) Await(ctx context.Context, changed func() <-chan struct{}) bool {
	return c.await(ctx, changed, c.Trusted)
}

// AwaitCorroborated is like Await, but waits until the clock is also corroborated.
func (c *Clock) AwaitCorroborated(ctx context.Context, changed func() <-chan struct{}) bool {
	return c.await(ctx, changed, c.Corroborated)
}

func (c *Clock) await(ctx context.Context, changed func() <-chan struct{}, good func() bool) bool {
	tick := time.NewTicker(c.pollInterval)
	defer tick.Stop()
	for {
		news := changed()
		c.checkKernel()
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

// Uncounted returns the node's downtime. some is true only if TimeOff could not determine it at
// the start.
func (c *Clock) Uncounted() (off time.Duration, some bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.Now().Sub(c.saved) - time.Since(c.started), !c.saved.IsZero()
}

// Ran returns the node's uptime. stepped reports whether the clock was set since the start,
// which shows as a difference between wall time and monotonic time.
func (c *Clock) Ran() (ran time.Duration, stepped bool) {
	ran = time.Since(c.started)
	return ran, (time.Now().Round(0).Sub(c.started.Round(0)) - ran).Abs() > time.Minute
}

// Set is the clock that decides whether a link has expired. It trusts any clock that has been
// set, confirmed or not. Only a clock below its floor, as on a machine without a clock battery,
// lets an expired link pass. Neighbours still check the link's certificate against their own
// clocks.
type Set struct{ *roster.Clock }

var _ identity.Clock = Set{}

// Trusted reports whether the clock is not below its floor.
func (c Set) Trusted() bool { return !c.Suspect() }

// Certain reports whether the time is confirmed by more than the machine's battery clock. If it
// is not, links accepted under this clock are marked and checked again later.
func (c Set) Certain() bool { return c.Clock.Trusted() || KernelSynced() }

// KernelSynced reports whether NTP or a GPS daemon disciplines the kernel's clock (adjtimex(2)).
func KernelSynced() bool {
	var t unix.Timex
	state, err := unix.Adjtimex(&t)
	return err == nil && state != unix.TIME_ERROR && t.Status&unix.STA_UNSYNC == 0
}
