package users

import (
	"context"
	"time"
)

// Certificates and keys come in crowds, and each round of regroup may start an epoch. So the
// pause between rounds that follow each other doubles: up to crowdPause, and up to
// failurePause while a round leaves work undone.
const (
	crowdPause   = 8 * time.Second
	failurePause = time.Minute
)

// A backoff spaces rounds of work.
type backoff struct {
	next  time.Duration // by Elapsed
	pause time.Duration
}

func (b *backoff) ran(now, longest time.Duration) {
	if now > b.next+b.pause {
		b.pause = 0
	}
	b.pause = min(max(time.Second, 2*b.pause), longest)
	b.next = now + b.pause
}

func (s *Session) needsFollowUp() bool { return s.parts.Progress.Regrouped || s.parts.Epochs.Unshown }

// followUp does, within a second, the work that events have flagged.
func (s *Session) followUp(ctx context.Context) {
	p, now := s.parts, s.Cfg.Clock.Elapsed()
	if s.needsFollowUp() && now >= s.schedule.regroup.next {
		s.runSteps(ctx, p.Epochs.ShowAgain, s.regroup, p.Marks.TellOwed, p.Changes.Ask)
		if s.needsFollowUp() {
			s.schedule.regroup.ran(now, failurePause)
		} else {
			s.schedule.regroup.ran(now, crowdPause)
		}
	}
	if now >= s.schedule.drawers { // it reads all that is saved, which may be much
		began := s.Cfg.Clock.Elapsed()
		s.runSteps(ctx, p.Drawers.Tend)
		s.schedule.drawers = began + min(rosterShare*(s.Cfg.Clock.Elapsed()-began), failurePause)
	}
}
