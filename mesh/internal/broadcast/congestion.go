package broadcast

import (
	"slices"
	"time"
)

// strayAfter is the least time without a sample after which the neighbours' rate may replace ours.
const strayAfter = 5 * time.Second

// longestDrain limits how long one echo can hold a node back.
const longestDrain = 30 * time.Second

// An echo tells a sender which frame has arrived, how long it waited, and the rate.
type echo struct {
	record
	due Time
}

// Foreign counts a frame that is not the engine's, such as a certificate. Its size is
// without Config.Overhead.
func (e *Engine) Foreign(now Time, size int, sent bool) {
	switch air := e.meter.air(size); {
	case e.cfg.Packet != nil && sent:
		e.budget.sent(now, air, e.pause(now, air))
	case e.cfg.Packet != nil:
		e.budget.heard(now, air)
	case sent:
		e.pacer.sent(now, air, len(e.near.all))
		e.startup.sent(now, e.timing().frame)
	default:
		e.pacer.heard(now, air, e.timing().hold)
		e.startup.heard(now, e.timing().frame)
		e.meter.arrived = now
	}
	e.meter.carried += size + e.meter.overhead
	e.meter.used(now, size, usage{})
}

// measure learns rate, delay and loss from a frame's arrival.
func (e *Engine) measure(now, at Time, n *neighbour, h header, size int) {
	m, t := &e.meter, e.timing()
	if at < m.arrived-t.slot { // it has waited here for a hello or a secret, so the gap before it is unknown
		if int16(h.seq-n.seq) > 0 {
			n.seq = h.seq
		}
		return
	}
	lost := int(h.seq - n.seq - 1)
	paired := h.flags&flagPaired != 0 && lost == 0
	overflowed := lost >= 3 // a radio with a short queue drops frames, instead of delaying them much
	if n.lastSize == 0 || lost > 4 {
		lost = 0 // it was out of range
	}
	excess, gap := n.delay.excess(at, h.clock), at-m.arrived
	queued := excess > gap+gap/8+10*time.Millisecond
	behindOwn := excess > at-n.lastAt && h.flags&flagPaired == 0 // otherwise it waited for others, and slowing its sender is no cure
	showsRate := 4*size >= e.frameSize() && (paired || queued || gap < m.air(size)*2/3)
	if n.confirmed && !paired && n.lastAt == m.arrived { // its sender has spaced it from the frame before
		m.slots.note(now, size+m.overhead, gap, m.rate)
	}
	sampledSize, sampledGap := size, gap
	if m.slots.seen(now) {
		sampledSize, sampledGap = size+m.carried-n.lastCarried, at-n.lastAt
		follows := h.seq == n.seq+1 && sampledGap < gap+t.busy+slotJitter // a longer time suggests that its last frame was not measured
		showsRate = follows && (paired || queuedBeyondSlots(excess, n.lastExcess, sampledGap, m.air(size)))
	}
	measurable := n.confirmed && h.flags&flagRedundant == 0 // its other copies may have filled the gap
	if measurable && showsRate {
		if h.busy == 0 {
			sampledGap = m.idleGap(now, sampledSize, sampledGap)
		}
		m.sample(now, sampledSize, sampledGap)
		period := e.probePeriod()
		if m.differs(m.samples[0], 100) {
			period /= 8
		}
		e.probe = now + period + e.within(period)
	}
	// The gap before a short frame is its airtime if it had to wait, and never less than that.
	waited := excess > gap/2+minKeying && e.pacer.leaves < m.arrived-m.air(size) // but not for one of our frames
	if measurable && 4*size < e.frameSize() && (paired || waited || gap < m.air(size)*2/3) {
		m.sampleShort(size, gap)
	}
	wait := excess - m.atRate(size) // the lowest delay includes the keying
	if h.flags&flagPaired != 0 {
		wait -= m.air(n.lastSize)
	}
	n.seq = h.seq
	n.lastSize = size
	n.lastAt = at
	n.lastExcess = excess
	m.carried += size + m.overhead
	n.lastCarried = m.carried
	n.rate = unpackRate(h.rate)
	m.arrived = at
	e.pacer.heard(now, m.air(size)*time.Duration(1+lost), t.hold/4)
	if !n.confirmed {
		return
	}
	m.received(lost, max(wait, 0))
	if min(wait, m.queue) > e.standingQueue() {
		e.queued = max(e.queued, now+t.busy)
	}
	if !e.avoidable(n) {
		m.speechLoss = averageLoss(m.speechLoss, lost)
	}
	e.dropStrayRate(now)
	e.talk.waited(now, wait/2) // on a channel that is so full, an echo may never come

	r := record{kind: kindEcho, to: n.name, seq: h.seq}
	speaking := now < n.stream.spoke+staleAfter
	late := speaking && (wait >= lateInRadio || overflowed && wait >= lateInRadio/2)
	if behindOwn && wait > 3*min(t.frame, t.frame*time.Duration(m.rate)/time.Duration(n.rate))+150*time.Millisecond {
		r.size = int(min(wait.Milliseconds(), 1<<16-1))
	}
	if late {
		r.size = max(r.size, int(lateInRadio.Milliseconds()))
	}
	if m.sure(now) && m.differs(n.rate, m.tolerance(now, n.rate)) || paired && m.differs(n.rate, 100) && !m.differs(m.samples[0], 25) {
		r.rate = packRate(m.rate)
	}
	i := slices.IndexFunc(e.echoes, func(x echo) bool { return x.to == n.name })
	sending := h.busy != 0 || paired || speaking || now < e.queued
	switch needed := sending && (r.size > 0 || r.rate > 0) || h.flags&flagEchoWanted != 0; {
	case needed && i >= 0:
		e.echoes[i] = echo{r, min(e.echoes[i].due, now+e.echoDelay(n, &r))}
	case needed && (late || now >= n.echoed):
		e.echoes = append(e.echoes, echo{r, now + e.echoDelay(n, &r)})
	case i >= 0:
		e.echoes = slices.Delete(e.echoes, i, i+1)
	}
}

// standingQueue is the wait in the radios from which the channel is overloaded. Short messages and
// attempts skip the pacing, so they can cause that although no node says that it has more to send.
func (e *Engine) standingQueue() time.Duration { return max(e.timing().frame, time.Second) }

// echoDelay is how long an echo waits. All hearers could send one that reports no delay and no rate,
// and an echo that waits in a radio suppresses no other. So the hearer with the lowest name sends
// that at once, and the others wait until it is overdue.
func (e *Engine) echoDelay(sender *neighbour, r *record) time.Duration {
	t := e.timing()
	precedes := func(o *neighbour) bool { return o.name < e.cfg.Self && o != sender && o.reaches(sender) }
	switch {
	case r.size > 0 || r.rate > 0:
		return e.within(t.window)
	case slices.ContainsFunc(e.near.all, precedes):
		return 3*t.frame + t.slot + e.within(t.window)
	}
	return 0
}

// dropStrayRate adopts the neighbours' rate if most of them state over twice this node's, and no
// frame has had to wait lately. Frames that were lost in a row look like a steep fall in rate, and an
// idle channel gives too few samples to correct that. A real fall shows again in the next queue.
func (e *Engine) dropStrayRate(now Time) {
	m, higher := &e.meter, 0
	if now-m.sampled < strayAfter+4*e.timing().frame {
		return
	}
	for _, n := range e.near.all {
		if n.confirmed && n.rate > 2*m.rate {
			higher++
		}
	}
	if higher >= 2 && 2*higher > len(e.near.all) {
		m.adopt(min(e.near.rate(), 8*m.rate))
		m.sampled = now
	}
}

// SetFanout takes how many copies of each frame the medium sends, and the rate that it has measured
// for one copy, in bytes per second. More copies lower the channel's rate at once. Samples would
// show that late, since a radio with a short queue drops the excess instead of delaying it.
func (e *Engine) SetFanout(copies int, pathRate int64) {
	m := &e.meter
	if copies > m.copies {
		rate := max(m.rate*int64(m.copies), pathRate) / int64(copies)
		if rate < m.rate {
			m.adopt(rate)
		}
	}
	m.copies = copies
}

// probePeriod is the time without a sample after which a node sends a packet pair.
func (e *Engine) probePeriod() time.Duration { return max(30*time.Second, 150*e.timing().frame) }

// echoed notes that a neighbour was told, by us or by another node.
func (e *Engine) echoed(now Time, to Name) {
	e.echoes = slices.DeleteFunc(e.echoes, func(x echo) bool { return x.to == to })
	if n := e.near.get(to); n != nil {
		n.echoed = now + 6*e.timing().frame + 100*time.Millisecond
	}
}

// fillEchoes adds the echoes that wait.
func (e *Engine) fillEchoes(now Time, b *builder) {
	for _, x := range slices.Clone(e.echoes) {
		if b.add(x.record) {
			e.echoed(now, x.to)
		}
	}
}

// onEcho believes one neighbour only so often and so far: it could be lying.
func (e *Engine) onEcho(now Time, n *neighbour, r *record) {
	if r.to != e.cfg.Self {
		reports := func(x echo) bool { return x.to == r.to && x.size > 0 }
		if r.size > 0 || !slices.ContainsFunc(e.echoes, reports) { // an echo without a delay replaces none with one
			e.echoed(now, r.to)
		}
		return
	}
	after := int(e.seq - r.seq)
	if after >= len(e.pacer.sizes) {
		return
	}
	path := e.pacer.timeEcho(now, r.seq, e.timing().frame)
	e.pacer.echoed(e.pacer.sentUntil(e.seq, after, now-path)) // later frames cannot have been echoed even without a queue
	e.talk.waited(now, time.Duration(r.size)*time.Millisecond)
	budget := &n.echoes
	if r.size == 0 { // a rate that is too high causes a queue, whose report must still count
		budget = &n.rates
	}
	if r.rate == 0 && r.size == 0 || !budget.Allow(now, 10*time.Second, 3) {
		return
	}
	if r.rate != 0 && (r.size > 0 || unpackRate(r.rate) > e.meter.rate || e.meter.differs(e.near.rate(), 25)) { // a lower rate shows as a queue, or to most neighbours
		e.meter.adopt(min(max(unpackRate(r.rate), e.near.rate()/8), max(e.near.rate(), e.meter.rate)*8))
	}
	if r.size > 0 {
		flight := e.pacer.sentUntil(e.seq, after, now)
		drain := min(max(e.meter.air(max(flight-2*e.frameSize(), 0))-path, 0), longestDrain) // some has gone since
		n.echoes.Charge(now, 3*drain)
		e.pacer.congested(now, drain, e.timing().rtt)
	}
	if wait := time.Duration(r.size) * time.Millisecond; wait > e.standingQueue() {
		e.queued = max(e.queued, now+min(wait, longestDrain))
	}
}
