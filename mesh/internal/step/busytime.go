package step

import "time"

// maxBusyGap is the most time that one event accounts for.
const maxBusyGap = 20 * time.Second

// A BusyTime sums up the time during which events follow each other closely. The zero value has had none.
type BusyTime struct {
	Total time.Duration
	last  Time
}

// Note records an event.
func (b *BusyTime) Note(now Time) {
	b.Total += min(now.Sub(b.last), maxBusyGap)
	b.last = now
}
