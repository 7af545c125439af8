package files

import (
	"time"

	"outrider/mesh/internal/step"
)

// arrivalSpan is longer than the round trip of a satellite hop with its queue.
const arrivalSpan = 2 * time.Second

// arrivals counts the leaves that a neighbour has delivered lately. As many may be requested
// ahead, so that the link does not run dry while a request travels.
type arrivals struct {
	since             step.Time // start of the current span
	current, previous int
}

func (a *arrivals) add(now step.Time) {
	a.advance(now)
	a.current++
}

// recent returns the number of leaves in the current or the previous span, whichever is higher.
func (a *arrivals) recent(now step.Time) int {
	a.advance(now)
	return max(a.current, a.previous)
}

func (a *arrivals) advance(now step.Time) {
	switch age := now.Sub(a.since); {
	case age >= 2*arrivalSpan:
		*a = arrivals{since: now}
	case age >= arrivalSpan:
		*a = arrivals{since: a.since.Add(arrivalSpan), previous: a.current}
	}
}
