package hq

import "time"

const (
	// standbyTime is how long an event waits while another gateway holds the room. That gateway may
	// have failed just before the event.
	standbyTime     = peerTimeout + beaconInterval
	maxStandbyBytes = 4 << 20
)

// A Broadcast is an event on its way between the server and the feed's room.
type Broadcast struct {
	Key     string // the same at every gateway; empty if a repetition does no harm
	Track   bool   // a newer event will replace it
	Size    int
	Forward func() // must not block
}

// A roomQueue holds broadcasts until it is known which gateway forwards them.
type roomQueue struct {
	subject string
	waiting []queued
	bytes   int
}

type queued struct {
	Broadcast
	standby time.Time // when another gateway was first seen to hold the room
}

// add queues a broadcast, and reports whether there was space.
func (q *roomQueue) add(b Broadcast, el *election) bool {
	if b.Track && (el.peerHolds(q.subject) || len(q.waiting) >= maxPending/2) {
		return true
	}
	if len(q.waiting) >= maxPending || q.bytes+b.Size > maxStandbyBytes {
		return false
	}
	if b.Key != "" {
		b.Key = digest(q.subject, b.Key)
	}
	q.waiting = append(q.waiting, queued{Broadcast: b})
	q.bytes += b.Size
	return true
}

// flush forwards the broadcasts if this gateway holds the room, and drops those that another has handled.
func (q *roomQueue) flush(el *election) {
	holds, standby := el.holds(q.subject), el.peerHolds(q.subject)
	var left []queued
	q.bytes = 0
	for _, b := range q.waiting {
		if standby && b.standby.IsZero() {
			b.standby = time.Now()
		}
		switch {
		case el.handled.has(b.Key):
		case holds:
			b.Forward()
			if !b.Track && b.Key != "" {
				el.markHandled(b.Key, false)
			}
		case !standby || time.Since(b.standby) < standbyTime:
			left = append(left, b)
			q.bytes += b.Size
		}
	}
	q.waiting = left
}
