package link

import (
	"time"

	"outrider/mesh/internal/step"
)

const (
	MinRate = 64 // bytes per second, whatever was measured

	// rateSpan is the least time under load that a rate is measured over. Acknowledgements come in
	// bursts, which alone would look like a link as fast as the processor.
	rateSpan      = 100 * time.Millisecond
	rateSmoothing = 8 // samples
	rateKnown     = 6 // samples after which the measured rate is trusted

	// Satellite hops and narrowband mesh radios stay below slowRate, in bytes per second. A spare copy
	// costs more there than the round trip of an offer. A slow link is fast again from fastRate.
	slowRate = 375_000
	fastRate = 625_000

	// radioRate is the rate below which the probes of an interface call it a radio: 1.2 Mb/s. They miss
	// a radio that delivers them in one time slot, so traffic decides too.
	radioRate = 150_000
	// radioSpan is the time under load for which the rate must stay that low. A window takes
	// about half as long to fill a satellite hop.
	radioSpan = 20 * time.Second
	// radioMemory is how long that verdict lasts without traffic. A stalled disk can give a LAN
	// such a rate, and a file that avoids radios would never correct it.
	radioMemory = time.Hour
)

// A rateMeter estimates what a link carries while it has something to send.
type rateMeter struct {
	profile        uint64 // bytes per second that the link came with
	bytesPerSecond uint64 // the same, until there is a sample
	samples        uint64
	span           time.Duration // time under load since the last sample
	spanBytes      uint64        // bytes credited in that time
	creditedAt     step.Time     // of the last credit
	sampledAt      step.Time     // of the last sample
	lowFor         time.Duration // time under load since the rate was last radioRate or more
	slow           bool          // traffic has shown that the link is no LAN
}

// measured reports whether traffic has loaded the link for long enough to show its rate.
func (r *rateMeter) measured() bool { return r.samples >= rateKnown }

// showsRadio reports whether recent traffic was as slow as a radio.
func (r *rateMeter) showsRadio(now step.Time) bool {
	return r.lowFor >= radioSpan && now < r.sampledAt.Add(radioMemory)
}

// credited takes the frames of one credit.
func (r *rateMeter) credited(now step.Time, frames []inflight, roundTrip time.Duration) {
	took := now.Sub(max(frames[0].at, r.creditedAt))
	r.creditedAt = now
	if !frames[len(frames)-1].busy { // the time shows the round trip and the delay of the ACK, not the rate
		return
	}
	if frames[0].behind == 0 {
		took = max(took-roundTrip, took/8)
	}
	r.span += took
	for _, f := range frames {
		r.spanBytes += uint64(f.bytes)
	}
	if r.span < rateSpan {
		return
	}
	sample := r.spanBytes * 1_000_000 / uint64(r.span.Microseconds())
	r.samples++
	if now >= r.sampledAt.Add(radioMemory) {
		r.lowFor = 0
	}
	r.sampledAt = now
	weight := min(r.samples, rateSmoothing)
	r.bytesPerSecond = max(((weight-1)*r.bytesPerSecond+sample)/weight, MinRate)
	r.lowFor += r.span
	if r.bytesPerSecond >= radioRate {
		r.lowFor = 0
	}
	r.span, r.spanBytes = 0, 0
	switch {
	case r.bytesPerSecond >= fastRate:
		r.slow = false
	case r.measured() && r.bytesPerSecond < slowRate:
		r.slow = true
	}
}
