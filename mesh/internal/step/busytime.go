package step

import "time"

// maxBusyGap is the most time that one event accounts for. One key takes that long over the slowest IP radios.
const maxBusyGap = time.Minute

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
