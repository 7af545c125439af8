// Package inflight limits the bulk data that is in flight on a long-haul connection, so that an
// urgent message does not wait behind it in a socket's buffer or in the queue of a modem.
//
// One rule serves every rate and round trip: as many bytes may be in flight as were delivered
// during the last round trip plus the allowed queueing. While the path has spare capacity, that
// is more than was in flight, so the limit grows. Once the path is full, it keeps the queue at
// the allowed time. This is the equilibrium of FAST TCP, and like it the rule yields to other
// traffic that fills the queue.
//
// [Meter] is the rule, for a protocol that has its own answers. [Socket] applies it to a TCP
// connection whose other end need not take part.
package inflight

import "time"

const (
	// Bytes may wait so long in queues. It has to cover the jitter of a busy machine or a slotted
	// radio, so long paths get more. Mesh links have the same values.
	minQueueing = 300 * time.Millisecond
	maxQueueing = 500 * time.Millisecond

	// Step is added to every limit. It lets an idle connection start, and gives connections that
	// share a queue equal parts of it.
	Step = 8 << 10

	// DrainEvery is how often a busy connection has to run empty, so that its idle round trip is
	// measured again. Its own queue would otherwise hide that, and the path may have changed.
	DrainEvery = time.Minute

	// resolution bounds a Meter's memory: deliveries are recorded at most so often.
	resolution = 10 * time.Millisecond
)

// A Meter records deliveries and derives the limit from them. Its zero value is ready for use.
// It is not safe for concurrent use.
type Meter struct {
	points []point // oldest first
}

// A point is the total of bytes delivered until a time. Between two points it grows evenly.
type point struct {
	at    time.Time
	total int64
}

// Delivered records that bytes have arrived between since and now. Time that an earlier call has
// covered is not counted again.
func (m *Meter) Delivered(since, now time.Time, bytes int) {
	if len(m.points) == 0 {
		m.points = []point{{at: since}}
	}
	last := m.points[len(m.points)-1]
	if since.After(last.at) {
		m.points = append(m.points, point{since, last.total})
	}
	if n := len(m.points); n > 1 && now.Sub(m.points[n-2].at) < resolution {
		m.points = m.points[:n-1]
	}
	m.points = append(m.points, point{now, last.total + int64(bytes)})
}

// Limit returns how many bytes may be in flight on a path that has this round trip when it is
// idle. It also forgets the deliveries that no longer count.
func (m *Meter) Limit(now time.Time, roundTrip time.Duration) int {
	from := now.Add(-roundTrip - min(minQueueing+roundTrip/8, maxQueueing))
	for len(m.points) > 1 && !m.points[1].at.After(from) {
		m.points = m.points[1:]
	}
	if len(m.points) < 2 {
		return Step
	}
	first, second, last := m.points[0], m.points[1], m.points[len(m.points)-1]
	delivered := last.total - first.total
	if first.at.Before(from) {
		tooOld := float64(from.Sub(first.at)) / float64(second.at.Sub(first.at))
		delivered -= int64(tooOld * float64(second.total-first.total))
	}
	return Step + int(delivered)
}
