package hop

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"
)

const (
	ackDelay  = 550 * time.Millisecond // longest that a frame stays unanswered
	ackFrames = 64                     // and the most that do

	pingEvery  = 100 * time.Millisecond  // while an answer is overdue
	patience   = 500 * time.Millisecond  // of such pings at least, before a neighbour is Silent
	goneAfter  = 2500 * time.Millisecond // of silence
	quietAfter = time.Second             // without frames, after which their receiver asks once
	maxSent    = 8192                    // packets remembered until they are answered
	baseSpan   = 10 * time.Second        // that the least round trip counts for
)

// A State says how far a neighbour can be relied on.
type State uint8

const (
	Gone   State = iota // not measured yet, or silent for long
	Silent              // does not answer: any other way is better
	Up
)

// owed is what we have to answer on one path.
type owed struct {
	number uint64 // of the last packet
	at     Time   // when it came
	due    Time   // 0: nothing is owed
	frames int
	got    bool
	probed bool
	probe  byte
	gap    Time // before the probe; below 0 if the packet before it is missing
}

func (o *owed) by(t Time) {
	if o.due == 0 || t < o.due {
		o.due = t
	}
}

// appendAnswers adds what is owed on a path. Answers go the way that the packet
// came, so that one proves the path in both directions.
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
	*o = owed{number: o.number, at: o.at}
	return p
}

func (h *Hop) answer(now Time, by path) Time {
	o := &h.owed[by]
	switch {
	case o.due == 0 || by == byLane && !h.laneReady():
		return Never
	case now < o.due:
		return o.due
	}
	h.send(now, by, h.begin(now, by), false)
	return Never
}

type sentPacket struct {
	number  uint64
	at      Time
	leaves  Time   // when it has left, by the budget
	bytes   uint64 // sent up to and with it
	awaited bool
}

// A watch knows the round trip, and whether an answer is overdue.
type watch struct {
	unanswered []sentPacket
	waiting    Time // when the oldest of them that is awaited left; 0 if none is

	smooth, spread Time
	least          [2]Time // in this span and the one before
	leastSince     Time

	overdue Time // since when; 0 if nothing is
	pingAt  Time
	rescue  uint64 // number of the ping that went by the link because the lane did not answer
	quiet   Time   // when frames count as having stopped; 0 if none came
	checked Time
	trialAt Time // when the lane may be tried again
	trials  int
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

// answered forgets a packet and all before it.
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

func (w *watch) sample(now, took Time) {
	if w.smooth == 0 {
		w.smooth, w.spread, w.least, w.leastSince = took, took/4, [2]Time{took, took}, now
		return
	}
	w.spread += ((took - w.smooth).Abs() - w.spread) / 4
	w.smooth = max(w.smooth+(took-w.smooth)/4, 1)
	if now > w.leastSince+baseSpan {
		w.least, w.leastSince = [2]Time{took, w.least[0]}, now
	}
	w.least[0] = min(w.least[0], took)
}

// base is the round trip without queues.
func (w *watch) base() Time { return min(w.least[0], w.least[1]) }

// timeout is how long an answer that is given at once may take.
func (w *watch) timeout() Time {
	if w.smooth == 0 {
		return time.Second
	}
	return w.smooth + max(2*w.spread, 40*time.Millisecond)
}

func (h *Hop) acknowledged(now Time, by path, number uint64, held Time, units uint16) {
	w := &h.watch
	if by == byLane && h.laneReady() {
		h.path, w.rescue, w.trials = byLane, 0, 0
	} else if w.rescue != 0 && number >= w.rescue {
		h.path, w.rescue = byLink, 0
	}
	p, ok := w.answered(number)
	if !ok {
		return
	}
	took := max(now-p.at-held, time.Microsecond)
	w.sample(now, took)
	if h.budget.adapt(now, took-w.base()-(p.leaves-p.at), p.bytes, units) {
		h.probe.again(now, 3*time.Second)
	}
}

// pingPause leaves most of a thin link to what it is for.
func (h *Hop) pingPause() Time { return max(pingEvery, takes(500, h.budget.rate)) }

func (h *Hop) silentAt() Time {
	return h.watch.overdue + max(h.watch.timeout()+3*h.pingPause(), patience)
}

// State says how the neighbour stands.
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

// RTT is the round trip of the link while nothing else is on it.
func (h *Hop) RTT() Time { return h.watch.base() }

// Check asks at once whether the neighbour is there. It does so once a second at most.
func (h *Hop) Check(now Time) {
	if w := &h.watch; h.greeted && w.overdue == 0 && now >= w.checked+time.Second {
		w.checked, w.overdue, w.pingAt = now, now, now
	}
}

// look pings while an answer is overdue, and returns when to look again.
func (h *Hop) look(now Time) Time {
	w := &h.watch
	if w.quiet != 0 && now >= w.quiet { // the speaker has stopped, or is cut off
		if w.quiet = 0; w.waiting == 0 {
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
		h.ask(now, now-silent)
	}
	for _, change := range []Time{silent, silent + goneAfter} {
		if now < change {
			return min(change, w.pingAt)
		}
	}
	return w.pingAt
}

// ask pings a neighbour whose answer is overdue, the more seldom the longer it
// has been silent.
func (h *Hop) ask(now, silent Time) {
	w := &h.watch
	pause := h.pingPause()
	if silent >= 0 {
		pause = min(max(silent/8, 4*pause), 5*time.Second)
	}
	if h.path == byLink {
		pause = max(pause, now-w.overdue, time.Second) // the link repeats by itself
	} else if w.rescue == 0 && now >= w.overdue+2*pause {
		if h.ping(now, byLink, true) { // perhaps only datagrams are lost
			w.rescue = h.number
		}
	}
	h.ping(now, h.path, true)
	if h.path == byLink && h.laneReady() {
		h.ping(now, byLane, false) // perhaps only the link is stuck
	}
	w.pingAt = now + max(pause, h.budget.busy-now)
}

func (h *Hop) ping(now Time, by path, awaited bool) bool {
	return h.send(now, by, append(h.begin(now, by), itemPing), awaited)
}

// tryLane looks, more and more seldom, whether datagrams get through after all.
func (h *Hop) tryLane(now Time) {
	if w := &h.watch; h.path == byLink && h.laneReady() && now >= w.trialAt {
		w.trialAt = now + time.Second<<w.trials/2
		w.trials = min(w.trials+1, 6)
		h.ping(now, byLane, false)
	}
}
