package link

import (
	"time"

	"outrider/mesh/internal/step"
)

// Overdue reports whether the neighbour should have credited a frame by now. Such a link may be
// dead, but it is closed only after Timing.Stall, which is too late for urgent messages.
func (l *Link) Overdue(now step.Time) bool {
	transmission := time.Duration(l.inflight) * time.Second / time.Duration(max(l.rate, MinRate))
	return l.inflight > 0 && now >= l.progress.Add(1500*time.Millisecond+l.Timing.Credit+2*(l.rtt+transmission))
}
