package broadcast

import (
	"slices"
	"time"
)

const (
	pairEvery   = 8               // frames of bulk traffic for each packet pair
	digestEvery = 4               // frames of a file for each digest
	idleAfter   = 5 * time.Minute // without news, after which beacons slow down
)

// Poll returns a frame to send now, or nil and the time at which to poll again. The
// driver polls after every other call too.
func (e *Engine) Poll(now Time) (frame []byte, next Time) {
	if e.cfg.Packet != nil {
		return e.pollPacket(now)
	}
	e.doubtSilentLinks(now)
	next, e.redundant = e.Tidy(now), Copies{}
	if open := e.Open(now); open > now {
		e.paired = false
		return nil, min(next, open)
	}
	if e.paired {
		frame = e.secondOfPair(now)
		if frame != nil {
			return frame, now
		}
	}
	e.planGaps(now)
	frame, confirm := e.pollConfirm(now)
	if frame != nil {
		return frame, now
	}
	frame, talk := e.pollTalk(now)
	if frame != nil {
		return frame, now
	}
	e.repeatForNewcomers(now)
	data := e.dataDue(now)
	if j := e.loneAlarm(now); j != nil {
		if at := max(data, j.due); at > now {
			return nil, min(next, at, confirm, talk)
		}
		return e.sendAlone(now, j)
	}
	feedback := e.feedbackDue()
	beacon := max(e.beacon, e.pacer.own, e.handover)
	if at := min(data, feedback, beacon); at > now {
		return nil, min(next, at, confirm, talk)
	}
	b := newBuilder(e.frameSize())
	if beacon <= now {
		e.fillDigest(now, b)
	}
	dataFirst := feedback > now || e.seq%2 == 0 && e.out.busy(now)&(1<<Urgent) != 0
	if dataFirst {
		e.fillData(now, b, data <= now)
	}
	before := len(b.buf)
	e.fillFeedback(now, b)
	if feedback <= now && len(b.buf) > before {
		cost := e.meter.air(len(b.buf)-before) * e.feedbackFactor(now)
		e.pacer.feedback.Charge(now, min(cost, 3*e.Window()))
	}
	if !dataFirst {
		e.fillData(now, b, data <= now)
	}
	if b.empty() { // what was due has turned out to be needless
		return nil, now + time.Millisecond
	}
	digestDue := b.payload[File] == 0 || e.seq%digestEvery == 0
	if beacon > now && digestDue {
		e.fillDigest(now, b)
	}
	if data <= now {
		e.chargeExpress(now, b)
	}
	if now >= e.spacer.afterSilence {
		e.spacer.routineTurn = now
	}
	e.paired = len(e.near.all) > 0 && now >= max(e.pacer.call, e.pacer.own) && (data <= now || now >= e.pressed()) && (now >= e.probe || data <= now && e.seq%pairEvery == 0 && !e.speechMayBegin())
	if e.Alerting() && e.timing().frame > slowFrame { // the radio may drop the second frame of a pair
		e.paired = false
	}
	if e.backlogged(now) || now < e.handover { // queued frames show the rate too, and a pair would delay what is urgent
		e.paired = false
	}
	return e.finish(now, b, 0), now
}

// Tidy does what is due besides sending, and returns when there is more. Poll includes it.
func (e *Engine) Tidy(now Time) Time {
	if e.cfg.Packet != nil {
		hold := e.timing().hold
		e.in.wants = slices.DeleteFunc(e.in.wants, func(w *want) bool { return w.passive && now > w.ready+hold })
		if e.gate.held {
			return never
		}
	}
	for _, name := range e.near.names(func(n *neighbour) bool { return now >= n.expires() }) {
		e.Forget(name)
		e.near.timedOut(now)
	}
	if now >= e.kept.due {
		for _, key := range e.kept.next(now, e.near.names(func(n *neighbour) bool { return n.archive }), e.timing()) {
			e.notices.add(notice{kind: kindHave, class: Kept, key: key, left: 1, due: now})
		}
	}
	next := min(e.kept.due, e.tidyTalk(now))
	for _, n := range e.near.all {
		next = min(next, n.expires())
	}
	return next
}

// sendAlone is Poll for a frame with only one short item.
func (e *Engine) sendAlone(now Time, j *job) (frame []byte, next Time) {
	b := newBuilder(e.frameSize())
	e.out.fill(now, b, j, e.seq+1, e.meter.air(int(j.Size)))
	if b.empty() {
		return nil, now + time.Millisecond
	}
	e.fillDigest(now, b)
	e.chargeExpress(now, b)
	return e.finish(now, b, 0), now
}

// chargeExpress counts a frame if it holds messages. The urgent class does not pay for texts that ride along.
func (e *Engine) chargeExpress(now Time, b *builder) {
	urgent := b.payload[Urgent] > 0 && now >= e.expressReady(Urgent)
	if urgent {
		e.pacer.express[Urgent].Charge(now, e.expressCost(len(b.buf)-b.payload[Mail]))
	}
	if urgent || b.payload[Mail] > 0 && now >= e.expressReady(Mail) {
		e.pacer.express[Mail].Charge(now, e.expressCost(len(b.buf)))
	}
}

// expressReady is when a short message of a class may skip the pacing again.
func (e *Engine) expressReady(class Class) Time {
	return e.pacer.express[class].Ready(e.expressCost(3 * expressSize))
}

// secondOfPair returns a frame to follow the last at once, from which receivers measure
// the rate. It is padding if a sample is overdue and nothing else waits.
func (e *Engine) secondOfPair(now Time) []byte {
	e.paired = false
	e.spacer.clear()
	b := newBuilder(e.frameSize())
	if e.out.busy(now) != 0 {
		e.fillData(now, b, true)
	}
	if short := b.limit/2 - len(b.buf); short > 0 && now >= e.probe {
		b.add(record{kind: kindPadding, data: make([]byte, short)})
	}
	if b.empty() {
		return nil
	}
	e.probe = now + 2*e.probePeriod() + e.within(e.probePeriod())
	return e.finish(now, b, flagPaired)
}

// dataDue is when the next frame with content goes.
func (e *Engine) dataDue(now Time) Time {
	var ready [Classes]Time
	for class := range Classes {
		rivals := 0
		senders := 0
		yield := Time(0)
		if class > Urgent {
			yield = max(e.confirms.yield, e.urgentRepair())
		}
		for _, n := range e.near.all {
			yield = max(yield, n.busyUntil(class))
			if now < n.busy[class] {
				rivals++
			}
			if now < n.busyUntil(Classes) {
				senders++
			}
		}
		ready[class] = e.pacer.ready(class, rivals, yield, 4+4*senders)
	}
	ready[File] = max(ready[File], e.floorGap())
	at, halfFrame := never, e.timing().frame/2
	backlogged := e.backlogged(now)
	for _, j := range e.out.jobs {
		if j.Queue > e.lastClass(now) {
			at = min(at, e.handover)
			continue
		}
		gap := e.spacer.ready(j)
		at = min(at, max(e.dueBesideLive(j), ready[j.Queue], gap))
		if old := backlogged && j.asker != 0 && j.Queue > Urgent; j.express() && !old {
			at = min(at, max(j.due, e.lastFrameLeaves(j.Queue)-halfFrame, e.expressReady(j.Queue), gap))
		}
	}
	return at
}

// pressed returns until when messages wait for the channel, here or at a neighbour.
// Meanwhile nobody repeats or asks for anything outside messageClasses, except now and then.
func (e *Engine) pressed() (until Time) {
	for _, n := range e.near.all {
		until = max(until, n.busyUntil(Live))
	}
	return max(until, e.backlog)
}

// messageClasses are messages, their keys, and the certificates and prekeys without which they can be
// neither written nor read.
const messageClasses classSet = 1<<Urgent | 1<<Mail | 1<<Control

// restrained returns until when feedback is about messageClasses only.
func (e *Engine) restrained() Time { return min(e.pressed(), e.relieved+2*e.timing().hold) }

// expressCost keeps the short messages of all nodes that skip the pacing to half the channel.
func (e *Engine) expressCost(size int) time.Duration {
	return e.meter.air(size) * 2 * time.Duration(len(e.near.all)+2)
}

// feedbackFactor is how many times its airtime a node waits after feedback. Suppression
// alone collapses in a crowd, because a request that waits in a radio suppresses nobody.
func (e *Engine) feedbackFactor(now Time) time.Duration {
	askers, since := time.Duration(1), now-4*e.Window()
	for _, n := range e.near.all {
		if n.asked > since {
			askers++
		}
	}
	return askers * 100 / feedbackShare
}

// requestTiming adds to the timers how long a request for an incomplete bundle is not repeated: until
// the share of feedback has earned the requests for all of them. Their holders need far longer than a
// round trip to answer many, and the repetitions would take the airtime of the answers.
func (e *Engine) requestTiming(now Time) timing {
	t := e.timing()
	if e.cfg.Packet == nil {
		air := e.meter.atRate(e.in.repairRequestBytes()) - e.meter.atRate(0)
		t.reask = min(air*e.feedbackFactor(now), t.hold)
	}
	return t
}

// feedbackAbout is when feedback about some classes needs a frame.
func (e *Engine) feedbackAbout(classes classSet) Time {
	at := min(e.notices.due(classes), e.in.due(classes, &e.near, e.timing()))
	for class := range setCount {
		if classes.has(class) {
			at = min(at, e.comparers[class].due())
		}
	}
	return at
}

func (e *Engine) feedbackDue() Time {
	if len(e.near.all) == 0 {
		return never
	}
	restrained := max(e.feedbackAbout(upTo(Kept)), e.restrained()+e.backoff(e.timing()))
	routine := max(min(restrained, e.feedbackAbout(messageClasses)), e.spacer.afterSilence)
	at := min(e.near.due, e.feedbackAbout(upTo(Mail)), routine)
	for _, x := range e.echoes {
		at = min(at, x.due)
	}
	at = max(at, min(e.feedbackAbout(upTo(Urgent)), e.handover))
	return max(at, e.spacer.afterOwn, e.pacer.own, e.pacer.feedback.Ready(4*e.Window()))
}

// fillData adds content. Unless it is this node's turn, only small items ride along.
func (e *Engine) fillData(now Time, b *builder, turn bool) {
	slot := e.timing().slot
	small := false
	hurried := e.hurried(now)
	rider := Receipt
	if now < e.pressed() {
		rider = Mail
	}
	for _, j := range e.out.order(now, now >= e.pacer.own) {
		onlyRides := !turn || small || e.spacer.ready(j) > now
		if j.ready > now || j.Queue > e.lastClass(now) || e.talk.pause.holds(now, j.Queue) || onlyRides && (j.Queue > rider || int(j.Size) > b.room()) {
			continue
		}
		if hurried && j.Class.rides() && j.due > now {
			continue
		}
		if b.payload[Urgent] > 0 && j.Queue > Urgent && j.asker != 0 {
			continue // a backlog would make the frame, and the wait for its next copy, several times as long
		}
		before := len(b.buf)
		more := e.out.fill(now, b, j, e.seq+1, e.meter.air(int(j.Size))+slot/2+e.within(slot))
		if n := e.near.get(j.asker); n != nil && j.Queue < File {
			n.repair.Charge(now, 3*e.meter.air(len(b.buf)-before))
		}
		small = small || j.express()
		if !more {
			return
		}
	}
}

func (e *Engine) fillFeedback(now Time, b *builder) {
	e.fillEchoes(now, b)
	classes := upTo(e.lastClass(now))
	if now < e.restrained() {
		classes &= messageClasses
	}
	listFirst := now >= e.near.due
	if listFirst {
		e.near.fill(now, b, 0)
	}
	e.fillComparisonsOf(now, b, classes&upTo(Mail))
	if len(e.near.all) > 0 {
		e.in.review(now, &e.near, e.host.Wants)
		e.in.fill(now, b, e.in.foremost(), classes, &e.near, e.requestTiming(now))
	}
	if b.empty() && e.feedbackDue() > now {
		return // the rest does not deserve a frame
	}
	e.notices.fill(b, classes)
	all := classes == upTo(Kept)
	if all && (b.room() > e.frameSize()/4 || b.payload == (usage{})) {
		e.relieved = now
	}
	e.fillComparisonsOf(now, b, classes&^upTo(Mail))
	if all && !listFirst {
		e.near.fill(now, b, e.listPeriod(now))
	}
}

func (e *Engine) fillComparisonsOf(now Time, b *builder, classes classSet) {
	for class := range setCount {
		if classes.has(class) {
			e.fillComparisons(now, b, class)
		}
	}
}

// listPeriod is how often the list of neighbours joins a frame. It also asks for confirmation, so
// outside a crowd every beacon has it while one is missing.
func (e *Engine) listPeriod(now Time) time.Duration {
	if len(e.near.all) <= crowd && slices.ContainsFunc(e.near.all, func(n *neighbour) bool { return !n.confirmed }) {
		return e.interval(now) / 2
	}
	return 4 * e.interval(now)
}

// interval is the longest time between two digests of this node.
func (e *Engine) interval(now Time) time.Duration {
	d := e.meter.air(50) * time.Duration(max(len(e.near.all)+1, 2)) * 100 / beaconShare
	if e.watchesLinks() {
		return min(max(d, watchInterval), 500*time.Second)
	}
	d = max(d, 2*time.Second)
	if now-e.active > idleAfter {
		d *= 3
	}
	return min(d, 500*time.Second)
}

func (e *Engine) fillDigest(now Time, b *builder) {
	r := record{kind: kindDigest}
	for i := range e.sets {
		r.words = append(r.words, e.sets[i].digest)
	}
	if e.talk.statesHead(now) && b.room() < 4*len(r.words)+headBytes || !b.add(r) {
		return
	}
	e.scheduleBeacon(now)
	e.fillHead(now, b)
	if share := e.calls.share(now); share > 0 && now < e.calls.at+callReport {
		b.add(record{kind: kindCalls, size: share})
	}
}

// highestShare leaves less of the channel free between two nodes that are alone on it, since no third
// needs a turn. A small error in the rate then builds a queue of some frames, so these must be short.
func (e *Engine) highestShare() time.Duration {
	if len(e.near.all) == 1 && e.near.all[0].hearsOnly(e.cfg.Self) && !e.frameDelaysSpeech() {
		return twoNodeShare
	}
	return maxShare
}

// finish writes the header and accounts for the frame.
func (e *Engine) finish(now Time, b *builder, flags uint8) []byte {
	flags |= flagGrades
	if e.archive {
		flags |= flagArchive
	}
	if e.cfg.Listener != nil {
		flags |= flagTalks
	}
	if b.asks && e.patient(now) {
		flags |= flagPatient
	}
	busy := e.out.busy(now)
	if busy != 0 && e.pacer.flight > echoEvery {
		flags |= flagEchoWanted
	}
	e.backlog = 0
	if busy&(1<<Urgent|1<<Mail) != 0 {
		e.backlog = now + e.timing().busy
	}
	e.seq++
	header{
		flags: flags, seq: e.seq, clock: uint32(now.Milliseconds()) & clockMask, rate: packRate(e.meter.rate), busy: busy, fetching: e.in.fetching(),
		interval: uint8((max(e.interval(now), e.beacon-now) + 2*time.Second - 1) / (2 * time.Second)),
	}.put(b.buf)
	size := len(b.buf)
	air := e.meter.air(size)
	e.pacer.sizes[uint8(e.seq)] = uint16(size + e.cfg.Overhead)
	e.pacer.times[uint8(e.seq)] = now
	e.meter.carried += size + e.cfg.Overhead
	e.pacer.sent(now, air-air/16+e.within(air/8), len(e.near.all)) // two senders must not stay in step
	e.startup.sent(now, e.timing().frame)
	if b.payload != (usage{}) {
		e.pacer.sentData(now, size, air, e.highestShare())
	}
	if busy != 0 {
		e.pacer.sentBulk(size+e.cfg.Overhead, air, 2*echoEvery+int(e.meter.rate*int64(shortPath)/int64(time.Second)))
	}
	if b.talk {
		e.meter.usedFor(now, TalkUse, air)
	} else {
		e.meter.used(now, size, b.payload)
		e.spacer.ownEnded = e.pacer.leaves + e.pacer.rest
	}
	e.listReceipts(now)
	e.nameRiders()
	e.in.jitter = e.rand.Int64N(1024)
	return b.buf
}
