package broadcast

import (
	"encoding/binary"
	"slices"
	"time"

	"outrider/mesh/internal/limit"
)

// Marks of a piece of the stream.
const (
	markFirst  = 1 << iota // it begins a message
	markLast               // it ends one
	markState              // the message is a version (2) and the sender's state
	markSpeech             // the message is speech
)

const (
	maxQueuedPieces = 128
	maxKeptPieces   = 128
	maxDirect       = 128

	lateAfter   = 2 * time.Second   // speech that has waited so long is not live
	lateInRadio = lateAfter * 3 / 4 // a wait in the radio that stops the speaker
	lateFor     = 3 * time.Second   // after that, no new speech is taken
	staleAfter  = 10 * time.Second  // other messages are dropped
	keptFor     = 6 * time.Second   // a piece can be repaired
	gatherFor   = 20 * time.Millisecond

	// stateSpacing is the least time between a node's states, after a burst. Each state changes
	// those of the neighbours, and on a fast channel they would collide with each other and with speech.
	stateSpacing = time.Second

	directTries = 4
	headBytes   = 8 // a HEAD record
)

// A piece is a message of the stream for all, or a part of one. It gets its sequence number when
// it is first sent, so a dropped piece leaves no gap.
type piece struct {
	seq    uint16
	marks  uint8
	data   []byte
	since  Time // when it was queued; once it is sent, when that was
	resent Time // when it was last repaired
	wanted bool // a neighbour has asked for it
	copy   bool // the next frame repeats it unasked
}

func (p *piece) record() record {
	return record{kind: kindTalk, seq: p.seq, marks: p.marks, data: p.data}
}

// A direct is a message for one neighbour that has not been acknowledged.
type direct struct {
	Message
	seq        uint16
	since, due Time
	tries      int
}

// A talker is the sending side of talk.
type talker struct {
	waiting []*piece
	kept    []*piece // by sequence number, without gaps
	next    uint16   // of the next piece
	direct  []*direct
	serial  uint16 // of the last direct message
	acks    []record
	ackDue  Time

	state    []byte
	changed  bool   // since it was last queued
	version  uint16 // of the state that was last queued; 0 before the first
	stated   uint16 // of the state that was last sent
	stateDue Time
	active   Time // when a piece was last sent

	tails   int // frames that are still to say where the stream ends
	tailDue Time
	spoke   Time // when speech was last sent
	late    Time // until when no speech is taken
	pause   filePause
	status  TalkStatus

	capacity recentCapacity

	frames, control, states, requests limit.Bucket
}

func newTalker() talker { return talker{stateDue: never, spoke: -never, active: -never} }

func (t *talker) queue(now Time, marks uint8, data []byte, size int) {
	if marks&markState == 0 && len(t.waiting)+len(data)/size >= maxQueuedPieces {
		return
	}
	first := len(t.waiting)
	for part := range slices.Chunk(data, size) {
		t.waiting = append(t.waiting, &piece{marks: marks, data: part, since: now, resent: -never})
	}
	t.waiting[first].marks |= markFirst
	t.waiting[len(t.waiting)-1].marks |= markLast
}

func (t *talker) queueDirect(now Time, m Message, due Time) {
	if len(t.direct) < maxDirect {
		t.serial++
		t.direct = append(t.direct, &direct{Message: m, seq: t.serial, since: now, due: due})
	}
}

// expire drops what is too old. Once some speech is late, all that waits goes with it.
func (t *talker) expire(now Time) {
	isSpeech := func(p *piece) bool { return p.marks&markSpeech != 0 }
	if i := slices.IndexFunc(t.waiting, isSpeech); i >= 0 && now > t.waiting[i].since+lateAfter {
		t.waiting, t.late = slices.DeleteFunc(t.waiting, isSpeech), now+lateFor
	}
	t.waiting = slices.DeleteFunc(t.waiting, func(p *piece) bool { return p.marks&markState == 0 && now > p.since+staleAfter })
	t.kept = slices.DeleteFunc(t.kept, func(p *piece) bool { return now > p.since+keptFor })
	t.direct = slices.DeleteFunc(t.direct, func(d *direct) bool { return d.tries == directTries || now > d.since+staleAfter })
}

// waited takes an estimate of how long a frame is in this node's radio. Late speech is not
// repaired, since that would keep the radio full.
func (t *talker) waited(now Time, d time.Duration) {
	if d >= lateInRadio && now < t.spoke+lateAfter {
		t.late, t.kept = now+lateFor, nil
	}
}

// queueState queues the state if it is due, and otherwise returns when it will be. The states of
// all nodes together take a tenth of the channel at most.
func (e *Engine) queueState(now Time) Time {
	t := &e.talk
	if t.stateDue == never || len(e.near.all) == 0 || slices.ContainsFunc(t.waiting, func(p *piece) bool { return p.marks&markState != 0 }) {
		return never
	}
	cost := e.meter.air(len(t.state)+2*headerSize) * 10 * time.Duration(len(e.near.all)+1)
	cost = max(cost, stateSpacing)
	if at := max(t.stateDue, t.states.Ready(3*cost)); at > now {
		return at
	}
	if t.changed {
		t.version = max(t.version+1, 1)
	}
	t.states.Charge(now, cost)
	t.changed, t.stateDue = false, never
	t.queue(now, markState, append(binary.BigEndian.AppendUint16(nil, t.version), t.state...), e.pieceSize())
	return never
}

// talkDue is when talk needs a frame. Speech waits for the packets that are to share its frame.
// The end of speech and acknowledgements do not wait for this node's share: a speaker has used
// that up for keys, and what is not acknowledged is sent again by everybody.
func (e *Engine) talkDue(plan speechPlan) Time {
	t := &e.talk
	speech, other, packets := never, never, 0
	for _, p := range t.waiting {
		switch {
		case p.marks&markSpeech != 0:
		case p.since < t.spoke+lateAfter:
			speech = min(speech, p.since+gatherFor)
			continue
		default:
			other = min(other, p.since+gatherFor)
			continue
		}
		packets++
		speech = min(speech, p.since+plan.period-speechInterval+3*gatherFor)
		if packets >= plan.packets {
			speech = min(speech, p.since)
		}
	}
	for _, p := range t.kept {
		if p.wanted {
			speech = min(speech, p.since)
		}
	}
	for _, d := range t.direct {
		other = min(other, d.due)
	}
	if len(t.acks) > 0 {
		speech = min(speech, t.ackDue)
	}
	if t.tails > 0 && len(t.waiting) == 0 {
		speech = min(speech, t.tailDue)
	}
	return min(speech, max(other, t.control.Ready(4*e.controlCost(smallestFullFrame))), e.requestsDue())
}

// controlCost keeps the frames without speech of all nodes to half of the channel.
func (e *Engine) controlCost(size int) time.Duration {
	return e.meter.air(size) * 2 * time.Duration(len(e.near.all)+1)
}

// pollTalk returns a frame of talk, or nil and when one is due. Talk waits for this node's urgent
// messages and for its radio, but not for the pacer: other classes yield to it instead.
func (e *Engine) pollTalk(now Time) (frame []byte, next Time) {
	t := &e.talk
	next = e.queueState(now)
	if e.talkIdle() {
		return nil, next
	}
	plan := e.planSpeech()
	switch at := max(e.talkDue(plan), e.pacer.leaves, t.frames.Ready(2*time.Second)); {
	case at > now:
		return nil, min(at, next)
	case e.urgentIsNext(now):
		return nil, next
	}
	b := newBuilder(e.frameSize() - headBytes)
	e.fillRequests(now, b)
	t.acks = slices.DeleteFunc(t.acks, b.add)
	requests := len(b.buf)
	e.fillStream(now, b, plan)
	e.fillDirect(now, b)
	b.limit += headBytes
	e.fillHead(now, b)
	t.frames.Charge(now, e.meter.air(len(b.buf))*100/maxShare)
	if t.spoke == now {
		e.yieldToLive(now)
	} else if len(b.buf) > requests+headBytes {
		t.control.Charge(now, e.controlCost(len(b.buf)))
	}
	b.talk = true
	return e.finish(now, b, 0), now
}

func (e *Engine) talkIdle() bool {
	t := &e.talk
	return len(t.waiting)+len(t.kept)+len(t.direct)+len(t.acks)+t.tails == 0 && e.requestsDue() == never
}

// fillStream adds repairs, then new pieces, then copies of the last frame's pieces. Where speech
// leaves room, a repair is copied too, because a second request would come too late.
func (e *Engine) fillStream(now Time, b *builder, plan speechPlan) {
	t := &e.talk
	earlier := len(t.kept)
	for _, p := range t.kept {
		if p.wanted && b.add(p.record()) {
			p.wanted, p.copy, p.resent = false, false, now
		}
	}
	for len(t.waiting) > 0 {
		p := t.waiting[0]
		p.seq = t.next
		if !b.add(p.record()) {
			break
		}
		t.waiting = slices.Delete(t.waiting, 0, 1)
		t.sent(now, p, plan)
		e.pauseFiles(now, p.marks)
	}
	for _, p := range t.kept[:earlier] {
		if p.copy {
			b.add(p.record())
		}
		p.copy = p.resent == now && p.marks&markSpeech != 0 && plan.share <= speechLimit/2
	}
	switch {
	case len(t.kept) > earlier:
		t.tailDue = now + plan.period + speechInterval/2
	case t.tails > 0 && now >= t.tailDue:
		t.tails--
		t.tailDue = now + plan.period + speechInterval
	}
	t.kept = slices.Delete(t.kept, 0, max(len(t.kept)-maxKeptPieces, 0))
}

// sent keeps a piece for repair. The loss of the last piece shows only in a later frame, so one
// follows it, or two after speech. A channel that is unfit for speech leaves that to its beacons.
func (t *talker) sent(now Time, p *piece, plan speechPlan) {
	t.next++
	t.kept = append(t.kept, p)
	t.active, p.since = now, now
	if p.marks&markSpeech != 0 {
		t.spoke, p.copy = now, plan.copy
	}
	if p.marks&(markState|markLast) == markState|markLast {
		t.stated = t.version
	}
	switch {
	case now < t.spoke+lateAfter:
		t.tails = 2
	case plan.share <= speechLimit:
		t.tails = 1
	}
}

func (e *Engine) fillDirect(now Time, b *builder) {
	for _, d := range e.talk.direct {
		if (d.tries == 0 || d.due <= now) && b.add(record{kind: kindDirect, to: d.To, seq: d.seq, data: d.Data}) {
			window := e.timingWithin(time.Second).window // for which the addressee collects acknowledgements
			d.due = now + window + e.within(window) + e.requestTimeout()<<d.tries
			d.tries++
		}
	}
}

// statesHead reports whether this node's digests come with a HEAD record. A digest without one
// says that the state is empty, so a node that takes no part in talk spends nothing on it.
func (t *talker) statesHead(now Time) bool {
	return t.stated != 0 && (len(t.state) > 0 || t.changed || now < t.active+keptFor)
}

func (e *Engine) fillHead(now Time, b *builder) {
	if t := &e.talk; t.statesHead(now) {
		b.add(record{kind: kindHead, seq: t.next, size: len(t.kept), version: t.stated})
	}
}

// onMissing queues the repairs that a neighbour asks for. One repair serves all who lack the piece.
func (e *Engine) onMissing(now Time, r *record) {
	t := &e.talk
	if r.marks&markState != 0 && t.version != 0 {
		t.stateDue = min(t.stateDue, now+e.within(e.timingWithin(time.Second/4).window))
	}
	underWay := e.planSpeech().air + e.timingWithin(time.Second).slot
	for _, p := range t.kept {
		if r.asksFor(p.seq) && now > p.resent+underWay {
			p.wanted = true
		}
	}
}

func (t *talker) acknowledged(by Name, seq uint16) {
	t.direct = slices.DeleteFunc(t.direct, func(d *direct) bool { return d.To == by && d.seq == seq })
}
