package link

import (
	"time"

	"outrider/mesh/internal/step"
)

// Overdue reports whether the neighbour should have credited a frame grace ago. Such a link may be
// dead, but it is closed only after Timing.Stall, which is too late for urgent messages.
func (l *Link) Overdue(now step.Time, grace time.Duration) bool {
	transmission := time.Duration(l.inflight) * time.Second / time.Duration(l.rate.bytesPerSecond)
	return l.inflight > 0 && now >= l.progress.Add(grace+l.Timing.Credit+2*(l.limit.delay.roundTrip.value+transmission))
}
