package broadcast

import (
	"cmp"
	"slices"
	"time"
)

// openings are the earliest times of the next frame on a packet radio.
type openings struct {
	alert  Time       // with an urgent item of our own
	urgent Time       // with other urgent traffic
	fresh  [Live]Time // with the first copy of a short message, by class
	mail   Time
	lower  [Classes + 1]Time // by class, then for feedback about those
}

func (o openings) of(class Class) Time {
	return [...]Time{o.urgent, o.mail, o.lower[class]}[min(class, Live)]
}

// rideSlots is about the time between two frames of a relay that uses all its duty cycle.
const rideSlots = 30

// feedbackTiers have separate shares. Each covers the classes up to its last.
var feedbackTiers = [...]struct {
	last Class
	use  use
	ride time.Duration // slots for which it waits for another frame, under full strain
}{{Urgent, useUrgentFeedback, 0}, {Mail, useMailFeedback, rideSlots}, {Classes, useOtherFeedback, rideSlots}}

// pollPacket sends alerts, then short messages, then feedback and beacons, then the rest.
func (e *Engine) pollPacket(now Time) (frame []byte, next Time) {
	e.retune()
	e.measureStrain(now)
	e.remind(now)
	open := e.opens(now, false)
	reserve := e.opens(now, true)
	bu, slot := &e.budget, e.timing().slot
	bu.opens = open
	o := openings{alert: max(min(open, reserve), bu.leaves), mail: max(open, bu.free)}
	urgentOpen, shortPause := min(open, max(reserve, bu.reserveReady())), min(bu.free, bu.leaves+slot)
	o.urgent = max(urgentOpen, bu.free)
	o.fresh = [...]Time{Urgent: max(urgentOpen, shortPause), Mail: max(open, shortPause)}
	if e.out.busy(now)&(1<<Urgent) != 0 || e.feedbackAbout(upTo(Urgent)) <= now { // each text would begin a new pause
		o.fresh[Mail] = o.mail
	}
	pressed, offset := e.pressed(), e.backoff(e.timing())/2
	for class := Live; class <= Classes; class++ {
		o.lower[class] = max(o.mail, bu.backgroundReady(class, pressed)+offset)
	}
	next = e.Tidy(now)
	due := func(at Time) bool {
		if at > now {
			next = min(next, at)
		}
		return at <= now
	}
	due(open) // the end of a hold is noted even if nothing waits
	due(reserve)
	j, queue := e.nextJob(now, o, due)
	tier := -1
	for i, f := range feedbackTiers {
		ride := bu.ownStrain.of(f.ride * slot)
		if tier < 0 && len(e.near.all) > 0 && due(max(e.packetFeedbackDue(f.last)+ride, o.of(f.last), bu.ready(f.use))) {
			tier = i
		}
	}
	beacon := due(max(e.beacon, o.mail))
	first := j != nil && (j.alert() || e.seq%fairTurn != 0 && (queue == Urgent || queue == Mail && j.express() && tier != 0))
	b := newPacketBuilder(e.cfg.FrameSize)
	switch {
	case !first && beacon:
		e.fillBeacon(now, b)
		e.polledUrgent = false
	case !first && tier >= 0:
		e.fillPacketFeedback(now, b, feedbackTiers[tier].last, feedbackTiers[tier].use)
		e.polledUrgent = feedbackTiers[tier].last == Urgent
	case j != nil:
		e.fillJob(now, b, j, queue)
		e.polledUrgent = queue == Urgent
	default:
		return nil, next
	}
	if b.empty() { // what was due has turned out to be needless
		return nil, now + 20*time.Millisecond
	}
	frame = e.finishPacket(now, b)
	if e.gate.closed && (j == nil || !j.alert()) {
		bu.charge(now, useReserve, e.meter.air(len(frame)))
	}
	return frame, now
}

// PolledUrgent reports whether the last frame for a packet radio had an urgent item, or feedback about one.
func (e *Engine) PolledUrgent() bool { return e.polledUrgent }

// nextJob returns the job to send now, if any, and the class that it counts as. What a
// neighbour causes beyond its share goes with the files.
func (e *Engine) nextJob(now Time, o openings, due func(Time) bool) (best *job, queue Class) {
	for _, j := range e.out.jobs {
		q := j.Queue
		if n := e.near.get(j.asker); n != nil && now < n.repair.Ready(e.repairCredit()) {
			due(n.repair.Ready(e.repairCredit()))
			q = max(q, File)
		}
		at := o.of(q)
		switch u, rationed := useOf[j.Class]; {
		case j.alert():
			at = o.alert
		case q <= Mail && j.express() && j.sent == 0 && !j.begun:
			at = o.fresh[q]
		case j.begun && j.Size <= expressSize: // half a position is of no use
			at = min(at, o.mail)
		case rationed:
			at = max(at, e.budget.ready(u))
		}
		if !j.begun {
			at = max(at, e.budget.deferredUntil(j.Class))
		}
		if due(max(at, j.due)) && (best == nil || q < queue || j.alert() && !best.alert()) {
			best, queue = j, q
		}
	}
	return best, queue
}

// repairCredit is how far a neighbour may run ahead of its third of our airtime.
func (e *Engine) repairCredit() time.Duration { return min(3*e.budget.paced(repairBurst), time.Hour) }

// repeatGap is how long a job waits for an answer before its next copy.
func (e *Engine) repeatGap(j *job) time.Duration {
	t := e.timing()
	if e.hurries(j) && j.asker == 0 && j.sent == 0 {
		return 3*t.slot + e.within(t.slot) // only the first hearer's turn
	}
	if j.overdue && j.sent == 0 {
		return 2*t.slot + e.within(t.window) // the spread separates authors who lost the same path
	}
	spread := t.slot
	if j.Queue == Urgent || j.sent > 0 { // one event makes several authors write at once
		spread = t.window
	}
	return (e.waitFor(repeatWait, j.Queue) + e.within(spread)) << min(j.sent, 4)
}

func (e *Engine) fillJob(now Time, b *builder, j *job, queue Class) {
	e.addParity(j)
	repetition := j.sent > 0
	e.out.fill(now, b, j, e.seq+1, e.repeatGap(j))
	if b.empty() {
		return
	}
	if j.sent > 0 {
		e.notices.withdraw(j.Key)
	}
	e.addRiders(now, b, j)
	air := e.meter.air(len(b.buf))
	switch {
	case queue == Mail && repetition:
		e.budget.charge(now, useRepetitions, air)
	case queue <= Mail:
		e.budget.demand.add(now, air)
	}
	if n := e.near.get(j.asker); n != nil && queue < Large {
		n.repair.Charge(now, 3*e.budget.paced(air))
	}
	if u, rationed := useOf[j.Class]; rationed {
		e.budget.charge(now, u, air*7/8+e.within(air/4)) // two senders must not stay in step
	}
	e.budget.turns[queue] = now
}

// addRiders adds feedback to the frame of a job. A short message carries it only if that is due
// soon or the node is strained, and the reserve for urgent frames carries none but their own.
func (e *Engine) addRiders(now Time, b *builder, j *job) {
	if e.gate.closed {
		e.notices.fill(b, upTo(Urgent))
		return
	}
	if e.budget.ownStrain > 0 && now >= e.budget.ready(useMailFeedback) {
		before := e.meter.air(b.size())
		e.in.review(now, &e.near, e.host.Wants)
		e.fillPacketWants(now, b, e.in.foremost(), Mail)
		e.budget.charge(now, useMailFeedback, e.meter.air(b.size())-before)
	}
	if !j.express() || e.budget.strain > 0 || e.notices.due(upTo(Mail)) <= now+e.timing().busy {
		e.notices.fill(b, upTo(Kept))
	}
}

// fillPacketFeedback varies the order of its parts and of the holders that it asks, so that no
// neighbour can fill every frame.
func (e *Engine) fillPacketFeedback(now Time, b *builder, last Class, u use) {
	e.in.review(now, &e.near, e.host.Wants)
	wants, mix := slices.Clone(e.in.foremost()), Name(e.rand.Uint32())
	slices.SortStableFunc(wants, func(a, b *want) int { return cmp.Compare(a.holder()^mix, b.holder()^mix) })
	if slices.ContainsFunc(e.notices.list, func(n *notice) bool { return n.kind == kindKnown }) {
		b.sign()
	}
	for i := range Name(3) {
		switch (i + mix>>8) % 3 {
		case 0:
			e.fillPacketWants(now, b, wants, last)
		case 1:
			for class := range min(last+1, setCount) {
				e.fillComparisons(now, b, class)
			}
		case 2:
			if !b.empty() || e.notices.due(upTo(last)) <= now {
				e.notices.fill(b, upTo(last))
			}
		}
	}
	if b.empty() {
		return
	}
	// A signature makes an acknowledgement custody. Without it, that waits for a beacon.
	if b.acknowledges && now >= e.budget.own && e.meter.loadPercent(now) < 15 {
		b.sign()
	}
	e.budget.charge(now, u, e.meter.air(b.size()))
	if last > Mail {
		e.budget.turns[Classes] = now
	}
}

func (e *Engine) finishPacket(now Time, b *builder) []byte {
	busy := e.out.busy(now+e.timing().slot) &^ (1 << Live)
	if b.signed {
		busy |= e.unsent()
	}
	fetching := e.in.fetching()
	if e.budget.ownStrain >= highStrain {
		fetching |= strainedFlag
	}
	e.pad(b)
	e.seq++
	frame := b.finishPacket(header{seq: e.seq, busy: busy, fetching: fetching})
	air := e.meter.air(len(frame))
	e.budget.sent(now, air, e.pause(now, air))
	e.meter.used(now, len(frame), b.payload)
	e.in.jitter = e.rand.Int64N(1024)
	return frame
}

// pad lengthens a frame if that saves airtime: some modems add a signature to short ones.
func (e *Engine) pad(b *builder) {
	air := e.meter.air(b.size())
	for n := range min(b.room(), SignatureSize) {
		if e.meter.air(b.size()+2+n) < air {
			b.add(record{kind: kindPadding, data: make([]byte, n)})
			return
		}
	}
}
