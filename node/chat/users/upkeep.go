package users

import (
	"context"
	"time"

	"outrider/node/internal/base/sleep"
)

// An upkeepTimer schedules the service's upkeep: within a second of any activity, and otherwise at
// the next deadline. It fires only at whole seconds from its start, so that a busy node gathers
// its work and an idle one shares the wake-up with other timers.
type upkeepTimer struct {
	*time.Timer
	phase  time.Time
	asleep bool // it is set for a deadline beyond the next second
}

func newUpkeepTimer() *upkeepTimer {
	first := sleep.Aligned(time.Second)
	return &upkeepTimer{Timer: time.NewTimer(first), phase: time.Now().Add(first - time.Second)}
}

// set makes the timer fire at the first whole second that is at least wait away.
func (t *upkeepTimer) set(wait time.Duration) {
	since := time.Since(t.phase)
	delay := (since + max(wait, 1) + time.Second - 1).Truncate(time.Second) - since
	t.asleep = delay > time.Second
	t.Reset(delay)
}

// soon makes the timer fire within a second.
func (t *upkeepTimer) soon() {
	if t.asleep {
		t.set(0)
	}
}

// ifAsleep returns activity, or nil if the timer is about to fire anyway.
func (t *upkeepTimer) ifAsleep(activity <-chan struct{}) <-chan struct{} {
	if t.asleep {
		return activity
	}
	return nil
}

func drain(signal <-chan struct{}) {
	select {
	case <-signal:
	default:
	}
}

// upkeep does the timed work that is due, and returns the time until there is more.
func (s *Service) upkeep(ctx context.Context) time.Duration {
	drain(s.formers.Stored())
	s.formers.Look(ctx)
	for _, u := range s.unlocked() {
		u.tick(ctx)
	}
	s.paceReceipts(ctx)
	s.banner.refresh()
	s.flush(ctx)

	drain(s.used) // the deadlines below cover what the sessions have done so far
	if s.watched.Unflushed() {
		return 0
	}
	next := s.formers.Deadline()
	for _, u := range s.unlocked() {
		next = min(next, u.deadline())
	}
	return min(next-s.cfg.Clock.Elapsed(), time.Minute)
}

// deadline returns when the session next has timed work, by Clock.Elapsed. It returns 0 while the
// session is in use.
func (s *Session) deadline() (next time.Duration) {
	s.mu.Peek(func() {
		p := &s.parts
		if p.Hist.Closed() {
			next = s.Cfg.Clock.Elapsed() + time.Minute
			return
		}
		next = min(s.schedule.minute+time.Minute, s.schedule.hour+time.Hour,
			max(s.schedule.drawers, p.Drawers.Deadline()), p.FileWaits.Deadline(), p.Receipts.Deadline(), p.Repairs.Deadline(), p.Issuer.Deadline())
		if s.needsFollowUp() {
			next = min(next, s.schedule.regroup.next)
		}
	})
	return next
}
