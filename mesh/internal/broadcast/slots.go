package broadcast

import "time"

// A radio with time slots hands over what it has received at the end of a slot. The gap before a
// frame is then zero or a multiple of the cycle, and only the mean of many gaps is its airtime.
// That mean must leave out no part of the time. So a gap counts from the last frame of the same sender,
// with the bytes of all frames since then, and a short frame counts too: it may be the first of a burst.

const (
	thinRate    = 200_000 // bytes per second up to which a channel is shared by broadcast
	burstRate   = 4 * thinRate
	slotsMemory = 5 * time.Minute
	minBursts   = 3 // a single one may be a frame that was held up on the way
	// burstStep limits the sample of a burst to so many times the rate. Slots may not have been seen
	// yet, and a sender that took the sample for true would fill its radio with a whole file.
	burstStep = 2
	// slotJitter is the delay that slots alone may add. A frame that has waited longer was queued.
	slotJitter = 250 * time.Millisecond
	// The gaps are averaged over slotBytes of frames, or over slotSpan of airtime if that is more.
	// A fast radio needs that, because one of its bursts holds many frames.
	slotBytes = 12 << 10
	slotSpan  = 2 * slotJitter
)

// slots detects such a radio. The zero value is ready.
type slots struct {
	bursts int  // frames that arrived with the one before, none of them slotsMemory after the last
	until  Time // of the last one, plus slotsMemory

	suspectedUntil Time // see meter.idleGap
}

// inBurst reports whether the gap before a frame is too short for any thin channel, and the rate is that of one.
func inBurst(bytes int, gap time.Duration, rate int64) bool {
	return rate < thinRate && gap >= 0 && gap < time.Duration(bytes)*time.Second/burstRate
}

// idleGap corrects the gap before a frame whose sender has no more to send. Only a backlog shows the slots,
// but one burst suggests them, and the frames of two senders may then be only a slot apart. So for
// slotsMemory such frames raise the rate no further than to that of the probes, if there were any.
func (m *meter) idleGap(now Time, size int, gap time.Duration) time.Duration {
	if inBurst(size+m.overhead, gap, m.rate) {
		m.slots.suspectedUntil = now + slotsMemory
	}
	if m.probedRate == 0 || now >= m.slots.suspectedUntil {
		return gap
	}
	rate := min(max(m.rate, m.probedRate), burstStep*m.rate)
	return max(gap, m.beyondRate(size)+time.Duration(size+m.overhead)*time.Second/time.Duration(rate))
}

// note takes the gap before a frame of so many bytes, which its sender had spaced.
func (s *slots) note(now Time, bytes int, gap time.Duration, rate int64) {
	if !inBurst(bytes, gap, rate) {
		return
	}
	if now >= s.until {
		s.bursts = 0
	}
	s.bursts = min(s.bursts+1, minBursts)
	s.until = now + slotsMemory
}

func (s *slots) seen(now Time) bool { return s.bursts == minBursts && now < s.until }

// queuedBeyondSlots reports whether a frame was sent before its sender's last one arrived, and both have
// waited longer than their airtime and the slots explain. To test only one of the two delays would
// select the gaps that the slots have shortened, or those that they have lengthened.
func queuedBeyondSlots(delay, lastDelay, gap, air time.Duration) bool {
	return delay > gap && min(delay, lastDelay) > air+slotJitter
}

// average returns a rate in bytes per second after one more frame.
func (s *slots) average(bytes int, gap time.Duration, rate int64) int64 {
	window := max(slotBytes, rate*int64(slotSpan)/int64(time.Second))
	took := time.Duration(window)*time.Second/time.Duration(rate) + max(gap, 0)
	return min(max((window+int64(bytes))*int64(time.Second)/int64(took), minRate), maxRate)
}
