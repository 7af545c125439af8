package broadcast

import "time"

// A radio with time slots hands over what it has received at the end of a slot. The gap before a
// frame is then zero or a multiple of the cycle, and only the mean of many gaps is its airtime.

const (
	thinRate    = 200_000 // bytes per second up to which a channel is shared by broadcast
	burstRate   = 4 * thinRate
	slotsMemory = 5 * time.Minute
	// slotJitter is the delay that slots alone may add. A frame that has waited longer was queued.
	slotJitter = 250 * time.Millisecond
	// slotBytes is the amount of frames over which the gaps are averaged.
	slotBytes = 12 << 10
)

// slots detects such a radio. The zero value is ready.
type slots struct {
	until Time // of the last burst, plus slotsMemory
}

// note takes the gap before a frame of so many bytes, and reports whether the radio has slots.
func (s *slots) note(now Time, bytes int, gap time.Duration, rate int64) bool {
	inBurst := gap < time.Duration(bytes)*time.Second/burstRate
	if inBurst && rate < thinRate {
		s.until = now + slotsMemory
	}
	return s.seen(now)
}

func (s *slots) seen(now Time) bool { return now < s.until }

// average returns a rate in bytes per second after one more frame.
func (s *slots) average(bytes int, gap time.Duration, rate int64) int64 {
	took := time.Duration(slotBytes)*time.Second/time.Duration(rate) + max(gap, 0)
	return min(max(int64(slotBytes+bytes)*int64(time.Second)/int64(took), minRate), maxRate)
}
