package hop

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"
)

const (
	ackDelay  = 550 * time.Millisecond // longest delay before a frame is acknowledged
	ackFrames = 64                     // most frames covered by one acknowledgement

	pingEvery      = 100 * time.Millisecond  // ping interval while an acknowledgement is overdue
	minSilentAfter = 500 * time.Millisecond  // shortest time of unanswered pings before a neighbour is Silent
	goneAfter      = 2500 * time.Millisecond // time from Silent to Gone
	quietAfter     = time.Second             // a receiver pings once when frames have stopped for this long
	maxSent        = 8192                    // unacknowledged packets remembered
	baseSpan       = 10 * time.Second        // window for the minimum round-trip time
)

// A State is the liveness of a neighbour.
type State uint8

const (
	Gone   State = iota // not measured yet, or silent for too long
	Silent              // not answering; any other route is preferred
	Up                  // answering
)

// A pendingAck holds the acknowledgement to be sent on one path: the mesh link, or the lane
// (datagrams).
type pendingAck struct {
	number uint64 // number of the last packet received
	at     Time   // when that packet arrived
	due    Time   // deadline for sending; 0 if nothing is pending
	frames int    // frames received since the last acknowledgement
	got    bool   // include a GOT item, which acknowledges message chunks
	probed bool   // include a GAP item, which answers a rate probe
	probe  byte   // ID of the probe to answer
	gap    Time   // time between the probe and the packet before it; negative if that one is missing
}

// dueBy schedules the acknowledgement for t or earlier.
func (o *pendingAck) dueBy(t Time) {
	if o.due == 0 || t < o.due {
		o.due = t
	}
}

// appendAnswers appends the path's pending acknowledgement if it is due soon. An acknowledgement
// takes the same path as its packet, so it proves that the path works in both directions.
func (h *Hop) appendAnswers(p []byte, now Time, by path) []byte {
	o := &h.owed[by]
	if o.due == 0 || o.due > now+ackDelay/2 {
		return p
	}
	p = binary.BigEndian.AppendUint16(append(p, itemAck), uint16(o.number))
	p = binary.AppendUvarint(p, uint64(min((now-o.at).Milliseconds(), 60_000)))
	p = binary.BigEndian.AppendUint16(p, uint16(h.budget.heard/unit))
	if o.got {
		p = h.in.appendGot(p)
	}
	if o.probed {
		gap := uint64(0)
		if o.gap >= 0 {
			gap = uint64(min(o.gap.Microseconds()+1, 60e6))
		}
		p = binary.AppendUvarint(append(p, itemGap, o.probe), gap)
	}
	*o = pendingAck{number: o.number, at: o.at}
	return p
}

// sendAck sends the path's acknowledgement in a packet of its own if it is due. It returns when it
// must be called again.
func (h *Hop) sendAck(now Time, by path) Time {
	o := &h.owed[by]
	switch {
	case o.due == 0 || by == byLane && !h.laneReady():
		return Never
	case now < o.due:
		return o.due
	}
	h.send(now, by, h.startPacket(now, by), false)
	return Never
}

// A sentPacket records a packet until it is acknowledged.
type sentPacket struct {
	number  uint64
	at      Time
	leaves  Time   // when the packet leaves the transmit queue, by estimate
	bytes   uint64 // total bytes sent, including this packet
	awaited bool   // the neighbour must acknowledge it
}

// A watch estimates the round-trip time and detects overdue acknowledgements.
type watch struct {
	unanswered []sentPacket
	waiting    Time // when the oldest awaited packet left the queue; 0 if there is none

	smooth, spread Time    // smoothed round-trip time and its mean deviation
	least          [2]Time // minimum round-trip time in the current and the previous baseSpan
	leastSince     Time    // start of the current baseSpan

	overdue      Time   // since when an acknowledgement is overdue; 0 if none is
	pingAt       Time   // time of the next ping
	fallbackPing uint64 // number of the ping sent over the link because the lane was silent
	quiet        Time   // when incoming frames count as stopped; 0 if none are arriving
	checked      Time   // when Check last took effect
	trialAt      Time   // when the lane may be tried again
	trials       int    // failed tries of the lane, for exponential backoff
}

func (w *watch) sent(p sentPacket) {
	if p.awaited && w.waiting == 0 {
		w.waiting = p.leaves
	}
	if len(w.unanswered) >= maxSent {
		w.unanswered = slices.Delete(w.unanswered, 0, maxSent/2)
	}
	w.unanswered = append(w.unanswered, p)
}

// answered removes an acknowledged packet and all earlier ones. It returns that packet's record, if
// there still was one.
func (w *watch) answered(number uint64) (sentPacket, bool) {
	at, found := slices.BinarySearchFunc(w.unanswered, number, func(p sentPacket, n uint64) int { return cmp.Compare(p.number, n) })
	if !found {
		return sentPacket{}, false
	}
	p := w.unanswered[at]
	w.unanswered = w.unanswered[at+1:]
	w.waiting, w.overdue = 0, 0
	if next := slices.IndexFunc(w.unanswered, func(p sentPacket) bool { return p.awaited }); next >= 0 {
		w.waiting = w.unanswered[next].leaves
	}
	return p, true
}

// sample adds a round-trip time measurement.
func (w *watch) sample(now, took Time) {
	if w.smooth == 0 {
		w.smooth = took
		w.spread = took / 4
		w.least = [2]Time{took, took}
		w.leastSince = now
		return
	}
	w.spread += ((took - w.smooth).Abs() - w.spread) / 4
	w.smooth = max(w.smooth+(took-w.smooth)/4, 1)
	if now > w.leastSince+baseSpan {
		w.least, w.leastSince = [2]Time{took, w.least[0]}, now
	}
	w.least[0] = min(w.least[0], took)
}

// base returns the round-trip time without queueing delay.
func (w *watch) base() Time { return min(w.least[0], w.least[1]) }

// timeout returns how long an undelayed acknowledgement may take to arrive.
func (w *watch) timeout() Time {
	if w.smooth == 0 {
		return time.Second
	}
	return w.smooth + max(2*w.spread, 40*time.Millisecond)
}

// handleAck processes an ACK item. ackDelayed is how long the neighbour waited before sending
// it. The method selects the path and updates the round-trip time and the video rate.
func (h *Hop) handleAck(now Time, by path, number uint64, ackDelayed Time, units uint16) {
	w := &h.watch
	if by == byLane && h.laneReady() {
		h.path = byLane
		w.fallbackPing = 0
		w.trials = 0
	} else if w.fallbackPing != 0 && number >= w.fallbackPing {
		h.path, w.fallbackPing = byLink, 0
	}
	p, ok := w.answered(number)
	if !ok {
		return
	}
	took := max(now-p.at-ackDelayed, time.Microsecond)
	w.sample(now, took)
	if h.budget.adapt(now, took-w.base()-(p.leaves-p.at), p.bytes, units) {
		h.probe.repeatAfter(now, 3*time.Second)
	}
}

// pingPause returns the ping interval. It is longer on a slow link, so that pings use little of it.
func (h *Hop) pingPause() Time { return max(pingEvery, takes(500, h.budget.rate)) }

// silentAt returns when the neighbour becomes Silent, given that an acknowledgement is overdue.
func (h *Hop) silentAt() Time {
	return h.watch.overdue + max(h.watch.timeout()+3*h.pingPause(), minSilentAfter)
}

// State returns the neighbour's current liveness.
func (h *Hop) State(now Time) State {
	w := &h.watch
	switch {
	case !h.probe.known(now) || w.smooth == 0 || w.overdue != 0 && now >= h.silentAt()+goneAfter:
		return Gone
	case w.overdue != 0 && now >= h.silentAt():
		return Silent
	}
	return Up
}

// RTT returns the round-trip time of the link without queueing delay.
func (h *Hop) RTT() Time { return h.watch.base() }

// Check makes the next Tick ping the neighbour as if an acknowledgement were overdue. It takes
// effect at most once a second.
func (h *Hop) Check(now Time) {
	if w := &h.watch; h.greeted && w.overdue == 0 && now >= w.checked+time.Second {
		w.checked = now
		w.overdue = now
		w.pingAt = now
	}
}

// checkLiveness pings while an acknowledgement is overdue, and returns the time of its next call.
func (h *Hop) checkLiveness(now Time) Time {
	w := &h.watch
	if w.quiet != 0 && now >= w.quiet { // the speaker has stopped, or is cut off
		w.quiet = 0
		if w.waiting == 0 {
			h.ping(now, h.path, true)
		}
	}
	if w.overdue == 0 {
		next := cmp.Or(w.quiet, Never)
		if w.waiting == 0 {
			return next
		}
		if due := w.waiting + ackDelay + w.timeout(); now < due {
			return min(next, due)
		}
		w.overdue, w.pingAt = now, now
	}
	silent := h.silentAt()
	if now >= w.pingAt {
		h.pingOverdue(now, now-silent)
	}
	for _, change := range []Time{silent, silent + goneAfter} {
		if now < change {
			return min(change, w.pingAt)
		}
	}
	return w.pingAt
}

// pingOverdue pings a neighbour whose acknowledgement is overdue. The interval grows with
// silentFor, the time since the neighbour became Silent. Before then silentFor is negative.
func (h *Hop) pingOverdue(now, silentFor Time) {
	w := &h.watch
	pause := h.pingPause()
	if silentFor >= 0 {
		pause = min(max(silentFor/8, 4*pause), 5*time.Second)
	}
	if h.path == byLink {
		pause = max(pause, now-w.overdue, time.Second) // the link does its own retransmission
	} else if w.fallbackPing == 0 && now >= w.overdue+2*pause {
		if h.ping(now, byLink, true) { // perhaps only datagrams are lost
			w.fallbackPing = h.number
		}
	}
	h.ping(now, h.path, true)
	if h.path == byLink && h.laneReady() {
		h.ping(now, byLane, false) // perhaps only the link is stuck
	}
	w.pingAt = now + max(pause, h.budget.busy-now)
}

func (h *Hop) ping(now Time, by path, awaited bool) bool {
	return h.send(now, by, append(h.startPacket(now, by), itemPing), awaited)
}

// tryLane pings over the lane while packets use the mesh link, with exponential backoff, to find
// out whether datagrams get through.
func (h *Hop) tryLane(now Time) {
	if w := &h.watch; h.path == byLink && h.laneReady() && now >= w.trialAt {
		w.trialAt = now + time.Second<<w.trials/2
		w.trials = min(w.trials+1, 6)
		h.ping(now, byLane, false)
	}
}
