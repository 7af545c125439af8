package link

import (
	"time"

	"outrider/mesh/internal/step"
)

const (
	smallFrame = 256 // bytes up to which a frame's own transmission time is negligible
	// baselineSmoothing is the number of samples over which an idle link adopts a longer delay.
	baselineSmoothing = 8

	// A probe follows when all credit has been late for a time that doubles between these bounds.
	minLateness = 2 * time.Second
	maxLateness = time.Minute

	maxDrain = 3 * time.Second // that other links pause for, so that a neighbour cannot stop them by late credit
)

// A baseline is the time that a frame takes without waiting behind the link's own frames.
type baseline struct {
	value   time.Duration
	sampled bool
}

// add takes the time of a frame, and returns by how much it exceeds the baseline. Any faster frame
// lowers the baseline. A probe raises it at once, and a small frame on an idle link slowly.
func (b *baseline) add(f inflight, took, transmission time.Duration) (excess time.Duration) {
	switch {
	case !b.sampled || took < b.value:
		b.value = took
		b.sampled = true
	case f.probe:
		b.value = max(b.value, took-transmission)
	case f.behind == 0 && f.bytes <= smallFrame:
		b.value += min(took-b.value, minQueueing/2) / baselineSmoothing // it may have met another link's queue
	}
	return took - b.value
}

// A delayMeter measures how long a link's frames wait in queues.
//
// Credit waits behind the neighbour's own frames. So the delay is taken one way, by the neighbour's
// clock, if its ACK states the time. Otherwise it is taken from the round trip.
//
// If credit stays late although the window shrinks, the path has become longer or others fill its
// queue. The link then probes: it lets its window run empty, and times one short frame, as BBR does
// in its state ProbeRTT.
type delayMeter struct {
	roundTrip baseline
	oneWay    baseline // includes the offset of the two clocks
	usualRate uint64   // bytes per second, for the transmission time of a probe

	onTimeAt  step.Time     // when credit was last on time, or the last probe ended
	patience  time.Duration // for late credit
	draining  bool          // the next frame is to be a probe
	drainTime time.Duration // that a drain which has just begun is expected to take, else 0
	probeAt   step.Time     // before which no frame is a probe, because other links are draining too
}

// queued returns how long a frame has waited. ackTime is frame.Ack.At.
func (r *delayMeter) queued(now step.Time, f inflight, ackTime uint64) time.Duration {
	if f.probe {
		r.onTimeAt = now
	}
	transmission := time.Duration(f.bytes) * time.Second / time.Duration(r.usualRate)
	waited := r.roundTrip.add(f, now.Sub(f.at), transmission)
	if ackTime == 0 {
		return waited
	}
	arrival := step.Time(0).Add(time.Duration(ackTime) * time.Millisecond)
	return min(r.oneWay.add(f, arrival.Sub(f.at), transmission), now.Sub(f.at))
}

// noteCredit records whether a frame's credit was late, and decides on a probe.
func (r *delayMeter) noteCredit(now step.Time, f inflight, late bool) {
	switch {
	case !late || !f.busy:
		r.onTimeAt = now
		r.patience = minLateness
	case !r.draining && f.at.Sub(r.onTimeAt) > r.patience:
		r.draining = true
		r.drainTime = min(now.Sub(f.at), maxDrain)
		r.patience = min(2*r.patience, maxLateness)
	}
}

// takeDrainTime returns drainTime once.
func (r *delayMeter) takeDrainTime() time.Duration {
	d := r.drainTime
	r.drainTime = 0
	return d
}

// sending reports whether a frame is the probe. If FLASH goes before the window is empty, the probe is dropped.
func (r *delayMeter) sending(now step.Time, behind int) (probe bool) {
	if !r.draining || now < r.probeAt {
		return false
	}
	r.draining = false
	r.onTimeAt = now
	return behind == 0
}
