package link

import (
	"time"

	"outrider/mesh/internal/step"
)

const (
	// Frames may wait so long in the transport and the network, where FLASH cannot overtake them.
	// It has to cover the jitter of a busy machine or a slotted radio, so long paths get more.
	minQueueing = 300 * time.Millisecond
	maxQueueing = 500 * time.Millisecond

	// While frames wait less than this share of that time, the limit doubles even at the risk of
	// queueing for twice the time.
	emptyQueueShare = 3

	chunksInFlight = 4 // so that the link has something to transmit while credit travels

	minChunk     = 512      // payload bytes of a frame on the slowest link, and the smallest limit
	maxChunk     = 32 << 10 // the same on the fastest
	initialLimit = 8 << 10  // a second at 64 kb/s, because a profile may promise far too much
	maxLimit     = 8 << 20

	// An unused limit halves in this time, down to its first value: the path may have become slower.
	limitHalfLife = 5 * time.Second
)

// A limit measures how many bytes a link may have in flight: as many as it delivers in one round
// trip plus the allowed queueing. In each round trip it is scaled by that time over the time that
// frames really take, and doubles at most. This is delay-based congestion control, as in FAST TCP.
type limit struct {
	bytes    int
	initial  int
	delay    delayMeter
	filledAt step.Time // when the window was last half full, or was halved for being unused
	promptAt step.Time // when the last frame was sent that got its credit in time
}

func newLimit(now step.Time, usualRate uint64) limit {
	bytes := int(min(max(usualRate*uint64(minQueueing)/uint64(time.Second), minChunk), initialLimit))
	return limit{
		bytes: bytes, initial: bytes, filledAt: now,
		delay: delayMeter{usualRate: usualRate, onTimeAt: now, patience: minLateness},
	}
}

// current returns the limit in force. Before a probe, it admits a frame only to an empty window.
func (m *limit) current() int {
	if m.delay.draining {
		return 1
	}
	return m.bytes
}

// chunk returns the payload size of a frame.
func (m *limit) chunk() int { return min(max(m.current()/chunksInFlight, minChunk), maxChunk) }

// decay halves the limit for each limitHalfLife in which it was not used.
func (m *limit) decay(now step.Time) {
	for m.bytes > m.initial && now.Sub(m.filledAt) >= limitHalfLife+m.delay.roundTrip.value {
		m.bytes = max(m.bytes/2, m.initial)
		m.filledAt = m.filledAt.Add(limitHalfLife)
	}
}

// sending takes a frame that is about to be sent, and sets its marks.
func (m *limit) sending(now step.Time, f *inflight) {
	f.busy = 2*(f.behind+f.bytes) >= m.bytes
	if f.busy {
		m.filledAt = now
	}
	f.probe = m.delay.sending(now, f.behind)
	if f.probe { // the next frames leave in one burst, and all of them queue
		m.bytes = max(scale(m.bytes, m.queueing(), m.delay.roundTrip.value+m.queueing()), minChunk)
	}
}

// queueing returns how long frames may wait.
func (m *limit) queueing() time.Duration {
	return min(minQueueing+m.delay.roundTrip.value/8, maxQueueing)
}

// credited adjusts the limit for a frame that the neighbour has credited. ackTime is frame.Ack.At,
// and rate the highest that the link is expected to have.
func (m *limit) credited(now step.Time, f inflight, ackTime, rate uint64) {
	waited := m.delay.queued(now, f, ackTime)
	roundTrip := m.delay.roundTrip.value
	took, target := roundTrip+waited, roundTrip+m.queueing()
	longerPath := now.Sub(f.at) >= target+m.queueing()/2 // one way it may be just below the target, and starve the window
	m.delay.noteCredit(now, f, took >= target || longerPath)
	if took >= target && m.explainedByRepair(f, waited) {
		return
	}
	if took >= target {
		fits := scale(f.behind+f.bytes, target, took) // by the rate at which the frame and those before it have arrived
		shrunk := max(m.bytes-scale(f.bytes, took-target, took), fits)
		if f.busy { // a large difference is no jitter, and cannot wait for a whole window of credit
			shrunk = min(shrunk, fits+fits/8)
		}
		m.bytes = min(m.bytes, max(shrunk, minChunk))
		return
	}
	m.promptAt = f.at
	// A modem or shaper that takes a burst at once would look like a fast link.
	plausible := int(min(2*rate*uint64(target.Milliseconds())/1000, maxLimit))
	headroom := target - took
	if waited < m.queueing()/emptyQueueShare { // a long path would otherwise take many round trips to fill
		headroom = max(headroom, min(took, 2*m.queueing()))
	}
	if f.busy && m.bytes < plausible {
		m.bytes = min(m.bytes+scale(f.bytes, headroom, max(took, headroom)), plausible)
	}
}

// explainedByRepair reports whether a late frame may have waited for the repair of one lost packet,
// rather than in a queue. That delays the frames of one round trip, by little more than a round trip.
func (m *limit) explainedByRepair(f inflight, waited time.Duration) bool {
	repair := m.delay.roundTrip.value * 3 / 2
	return waited < repair && f.at.Sub(m.promptAt) < repair
}

// scale returns bytes × numerator / denominator.
func scale(bytes int, numerator, denominator time.Duration) int {
	return int(int64(bytes) * numerator.Microseconds() / denominator.Microseconds())
}
