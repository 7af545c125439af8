package reach

import (
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/gossip"
	"outrider/node/internal/base/sleep"
)

// dialTick is the grid on which the dialer does timed work. It skips the ticks at which nothing is due.
const dialTick = retryFirst / 2

// A restingTicker fires at multiples of dialTick, and can skip some without changing its phase.
// Call fired and then restUntil after each tick.
type restingTicker struct {
	*time.Timer
	start time.Time
	due   time.Time // of the next tick; zero after fired
}

func newRestingTicker() *restingTicker {
	return &restingTicker{Timer: time.NewTimer(dialTick), start: sleep.Floor(time.Now())}
}

func (t *restingTicker) fired() { t.due = time.Time{} }

// restUntil schedules the first future tick that is not before until, unless an earlier one is scheduled.
func (t *restingTicker) restUntil(until time.Time) {
	until = later(until, time.Now().Add(time.Nanosecond))
	due := t.start.Add((until.Sub(t.start) + dialTick - 1).Truncate(dialTick))
	if t.due.IsZero() || due.Before(t.due) {
		t.due = due
		t.Reset(time.Until(due))
	}
}

// resume schedules the very next tick.
func (t *restingTicker) resume() { t.restUntil(time.Time{}) }

// restUntil returns the time before which the dialer has nothing to do, given the peers that it wants
// links with. Whatever brings that time forward calls endRest or rouse. On a slow radio it never
// rests, because paths there open and close without an event.
func (d *dialer) restUntil(wanted []gossip.Neighbour) time.Time {
	if d.class == cla.Radio || d.near.sparse() || d.covered != nil && d.covered() {
		return time.Time{}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.came) < calmMost {
		return time.Time{}
	}
	for id, s := range d.open {
		if d.isRedundant(id, s) {
			return time.Time{}
		}
	}
	until := d.looked.Add(lookPause)
	if second := sleep.Floor(until); second.Before(until) {
		until = second.Add(time.Second)
	}
	for _, nb := range wanted {
		if a := d.peers[nb.ID]; a != nil && d.open[nb.ID] == nil && a.next.Before(until) {
			until = a.next
		}
	}
	return until
}

// endRest makes the dialer work at its next tick.
func (d *dialer) endRest() {
	select {
	case d.restless <- struct{}{}:
	default:
	}
}
