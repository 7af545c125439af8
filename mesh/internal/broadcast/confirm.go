package broadcast

import (
	"slices"
	"time"

	"outrider/mesh/airtime"
	"outrider/mesh/internal/limit"
)

// Repair and reconciliation assume that neighbours hear each other. A node that has stopped
// hearing us asks for nothing, so the sender of an urgent message waits for each neighbour to
// show that it holds it. Most do so in passing, by the digest beside their receipt. The others
// are asked. If they stay silent, the message is repeated in redundant frames, which the medium
// sends by every method that it has.

const (
	maxFollowUps = 64 // messages; the oldest is left to reconciliation
	maxAnswers   = 64 // that wait to be sent
	// A series of attempts begins with plain questions, since one that is lost is no sign of a fault.
	questions   = 2
	repetitions = 3
	maxRepeated = 4096 // bytes; of a larger message only the question is repeated
	// maxCopies is the most copies of a redundant frame that are charged to attemptShare.
	maxCopies    = 10
	attemptShare = airtime.Confirmations // per cent of the channel for a node's attempts and their answers, after a burst
)

// The first question waits for the readers' receipts, which make it needless. Their nodes send them within
// minReceiptWait, or on a slow channel within the airtime of receiptBurst. Beyond maxReceiptWait it
// matters more to find a failed path.
const (
	minReceiptWait = 3 * time.Second
	maxReceiptWait = 15 * time.Second
	receiptFrame   = 400 // of a frame with a usual receipt
	receiptBurst   = 10 * receiptFrame
)

// Copies says for whom a redundant frame is meant.
type Copies struct {
	To      []Name
	Missing bool // also the nodes with which contact was lost
	Check   bool // the path to them is likely to have failed, so the medium should test it
}

// A followUp tracks which neighbours have yet to confirm an urgent message.
type followUp struct {
	Item
	waiting  []Name
	missing  bool // the next repetition is also for nodes that are no neighbours any more
	forced   bool // by Retry, which ignores the neighbours' back-off
	late     bool // Retry has added a short series after the first
	attempts int  // that have been made, counting the question that a late series skips
	due      Time // of the next attempt; never if none is planned
	plain    bool // the repetition that is under way goes by the usual method alone
	content  *job // the part of a repetition that is still to be sent
}

// An answer is owed to a neighbour that has asked whether we hold a message.
type answer struct {
	key       Key
	to        Name
	due       Time
	redundant bool
	news      bool // the message came only in a redundant frame
}

// confirmations is the state of both sides.
type confirmations struct {
	open    []*followUp // the oldest first
	answers []answer
	yield   Time // until when less urgent content gives way
}

// silence is a neighbour's record of not confirming.
type silence struct {
	doubted bool // it has not answered the last question, or would not hear one
	series  int  // of attempts in a row that it has not answered
	until   Time // before which only Retry asks it again
	answers limit.Bucket
}

// over reports whether all attempts of a series have been made.
func (f *followUp) over() bool {
	return f.attempts == questions+repetitions || f.late && f.attempts > questions
}

func (c *confirmations) find(key Key) *followUp {
	for _, f := range c.open {
		if f.Key == key {
			return f
		}
	}
	return nil
}

func (c *confirmations) remove(key Key) {
	c.open = slices.DeleteFunc(c.open, func(f *followUp) bool { return f.Key == key })
}

func (c *confirmations) add(f *followUp) {
	c.remove(f.Key)
	c.open = append(c.open[max(0, len(c.open)+1-maxFollowUps):], f)
}

// follow starts to wait for the targets of a push. After a push for anybody, Retry chooses among
// the neighbours that there are by then.
func (e *Engine) follow(now Time, it Item, targets []Name) {
	if it.Confirm && it.Queue == Urgent && !slices.Contains(targets, anybody) {
		e.confirms.add(&followUp{Item: it, waiting: slices.Clone(targets), due: now + e.attemptPause(now, 0)})
	}
}

// Retry repeats an urgent message in redundant frames, because its recipients have not confirmed
// it. Nothing is sent if all neighbours hold it, unless missing says that other nodes were lost.
// For those, the repetition is due at once if no awaited neighbour would hear a question.
// A packet radio has only one method, and repeats messages by itself.
func (e *Engine) Retry(now Time, key Key, missing bool) {
	it, held := e.item(key)
	if !held || !it.Confirm || e.cfg.Packet != nil {
		return
	}
	f := e.confirms.find(key)
	if f == nil {
		differs := func(n *neighbour) bool { return n.digest[Urgent] != e.sets[Urgent].digest }
		f = &followUp{Item: it, waiting: e.near.names(differs), due: never}
		e.confirms.add(f)
	}
	f.forced, f.missing = true, missing
	if f.due == never {
		f.attempts = questions - 1
		f.due = now
		f.late = true
	}
	hearsQuestions := func(name Name) bool { return e.near.get(name).confirmed }
	if missing && f.attempts < questions && !slices.ContainsFunc(e.awaited(now, f), hearsQuestions) {
		f.attempts = questions
		f.due = now
	}
}

// Doubted lists the neighbours for which an urgent message had to be repeated, and that have not answered.
func (e *Engine) Doubted() []Name {
	return e.near.names(func(n *neighbour) bool { return n.silence.doubted })
}

// Redundant reports whether the frame that Poll has just returned is to be sent by every method.
func (e *Engine) Redundant() (Copies, bool) {
	return e.redundant, e.redundant.Missing || len(e.redundant.To) > 0
}

// confirmedBy notes that a neighbour holds the followed messages that match.
func (e *Engine) confirmedBy(n *neighbour, match func(Key) bool) {
	for _, f := range e.confirms.open {
		if i := slices.Index(f.waiting, n.name); i >= 0 && match(f.Key) {
			f.waiting = slices.Delete(f.waiting, i, i+1)
			n.silence = silence{answers: n.silence.answers}
		}
	}
}

// attemptPause is the wait after so many attempts. The first allows for the readers' receipts.
// Behind a backlog, attempts that came sooner than their answers would fill this node's radio with
// copies and probes, and the next urgent message would wait for them.
func (e *Engine) attemptPause(now Time, attempts int) time.Duration {
	pause := e.quietAttemptPause(attempts)
	if e.backlogged(now) && attempts > 0 {
		t := e.timing()
		return max(pause, t.rtt+t.window)
	}
	return pause
}

// backlogged reports whether the radios hold a standing queue, or a shorter one while a node has more to send.
// The queueing delay alone does not show that: its estimate stays high once nothing is heard.
func (e *Engine) backlogged(now Time) bool {
	return now < e.queued || e.meter.queue > e.timing().frame && e.othersSending(now)
}

func (e *Engine) othersSending(now Time) bool {
	return slices.ContainsFunc(e.near.all, func(n *neighbour) bool { return now < n.busyUntil(Classes) })
}

// loneAlarm returns the job of this node's only urgent message while that competes with a backlog,
// and otherwise nil. Each frame then waits seconds for its turn, so none goes between the copies.
func (e *Engine) loneAlarm(now Time) *job {
	jobs := e.out.jobs
	if len(jobs) == 0 || len(jobs) > 1 && jobs[1].Queue == Urgent {
		return nil
	}
	if j := jobs[0]; j.alarming() && j.express() && !j.requested && e.backlogged(now) && e.feedbackAbout(upTo(Urgent)) > now {
		return j
	}
	return nil
}

// yieldToUrgent pauses a backlog for a round trip, so that the repair and confirmation of an
// urgent message find the radios empty.
func (e *Engine) yieldToUrgent(now Time) {
	if e.backlogged(now) {
		e.confirms.yield = now + e.timing().rtt
	}
}

// urgentRepair returns until when a neighbour that is asking for an urgent item may be waiting for it.
// Other content gives way meanwhile, since each round of a repair waits in two radios.
func (e *Engine) urgentRepair() (until Time) {
	if slices.ContainsFunc(e.out.jobs, func(j *job) bool { return j.Class == Urgent && j.Queue > Urgent }) {
		return 0 // the answer is among that content
	}
	rtt := e.timing().rtt
	for _, n := range e.near.all {
		if n.fetching&(1<<Urgent) != 0 {
			until = max(until, n.heard+rtt)
		}
	}
	return until
}

func (e *Engine) quietAttemptPause(attempts int) time.Duration {
	t := e.timingWithin(e.timing().frame / 2)
	switch {
	case attempts == 0:
		return min(max(e.meter.air(receiptBurst), minReceiptWait), maxReceiptWait) + t.window
	case attempts <= questions:
		return max(t.window+3*t.slot, 700*time.Millisecond)
	}
	return max(t.rtt, time.Second) << (attempts - questions - 1)
}

// awaited lists the neighbours that the next attempt is for.
func (e *Engine) awaited(now Time, f *followUp) []Name {
	return e.near.names(func(n *neighbour) bool {
		return slices.Contains(f.waiting, n.name) && (f.forced || now >= n.silence.until)
	})
}

// attemptsReady is when the share of the attempts allows another frame. Late attempts leave most
// of the burst to new messages.
func (e *Engine) attemptsReady(late bool) Time {
	burst := max(time.Minute, e.meter.air(expressSize)*3*maxCopies*100/attemptShare)
	if late {
		burst /= 4
	}
	return e.pacer.attempts.Ready(burst)
}

// chargeAttempt counts a frame with its copies or answers.
func (e *Engine) chargeAttempt(now Time, size, frames int) {
	e.pacer.attempts.Charge(now, e.meter.air(size)*time.Duration(frames)*100/attemptShare)
}

// pollConfirm returns a frame with answers or an attempt, or nil and when one is due.
// Urgent messages that have not been sent yet go first. Like them, these frames skip the pacing.
func (e *Engine) pollConfirm(now Time) (frame []byte, next Time) {
	f, attempt := e.nextAttempt(now)
	answer := never
	for _, a := range e.confirms.answers {
		answer = min(answer, a.due)
	}
	switch at := max(min(max(attempt, e.handover), answer), e.lastFrameLeaves(Urgent), e.spacer.afterOwn); {
	case at > now:
		return nil, at
	case e.out.busy(now)&(1<<Urgent) != 0:
		return nil, never
	}
	b := newBuilder(e.frameSize())
	if answer <= now {
		e.fillAnswers(now, b)
	} else {
		e.fillAttempt(now, b, f)
	}
	if b.empty() {
		return nil, now + time.Millisecond
	}
	if now < e.queued { // that explains late answers, and pings would add to it
		e.redundant.Check = false
	}
	e.fillDigest(now, b)
	var flags uint8
	if _, redundant := e.Redundant(); redundant {
		flags = flagRedundant
		e.chargeAttempt(now, len(b.buf), min(2+len(e.redundant.To), maxCopies))
	} else if b.payload[Urgent] > 0 {
		e.chargeAttempt(now, len(b.buf), 1)
	}
	return e.finish(now, b, flags), now
}

// nextAttempt ends the series that are over, and returns the one that is due first.
func (e *Engine) nextAttempt(now Time) (first *followUp, at Time) {
	at = never
	for _, f := range e.confirms.open {
		// A further push of a short message would not reach the missing nodes. Their repetition replaces it.
		forMissing := f.missing && f.Size <= expressSize && e.out.hasSent(f.Key)
		switch {
		case f.due == never:
		case e.out.find(f.Key) != nil && !forMissing: // the wait begins when it has left
			f.due = max(f.due, now+e.attemptPause(now, min(f.attempts, 1)))
		case f.due > now:
		case !f.missing && len(e.awaited(now, f)) == 0, !f.forced && !e.out.hasSent(f.Key): // another holder has sent it in our place
			f.due = never
			f.forced = false
			f.content = nil
		}
		if ready := max(f.due, e.attemptsReady(f.late)); ready < at {
			first, at = f, ready
		}
	}
	return first, at
}

// fillAttempt adds the next frame of an attempt. The question follows the content, so that it
// causes no request for what is on its way.
func (e *Engine) fillAttempt(now Time, b *builder, f *followUp) {
	awaited := e.awaited(now, f)
	if len(awaited) == 0 {
		f.attempts = max(f.attempts, questions)
	}
	if f.attempts >= questions {
		if f.content == nil {
			f.plain = e.staysPlain(now, f, awaited)
		}
		if !f.plain || f.missing {
			e.redundant = Copies{To: awaited, Missing: f.missing, Check: f.attempts > questions || f.late || f.missing}
		}
		for _, name := range awaited {
			e.near.get(name).silence.doubted = true
		}
	}
	repeatsEarly := f.Size <= expressSize && e.repeatsUrgentFreely()
	repeats := f.attempts >= questions || repeatsEarly
	if repeats && !e.fillRepetition(now, b, f) {
		return
	}
	question := record{kind: kindConfirm, key: f.Key}
	for _, name := range awaited[:min(len(awaited), (b.limit-headerSize-recordOverhead-8)/4)] {
		question.words = append(question.words, uint32(name))
	}
	if !b.add(question) {
		return
	}
	e.chargeAttempt(now, answerSize, 1+len(question.words))
	f.attempts++
	f.due, f.content = now+e.attemptPause(now, f.attempts), nil
	f.missing = f.missing && !e.redundant.Missing
	if f.over() {
		f.due, f.forced = never, false
		e.backOff(now, awaited)
	}
}

// staysPlain reports whether a repetition goes by the usual method alone. Where collisions explain missing
// answers, the copies of a redundant frame and of its answers would cause more, and keep the channel
// overloaded. There the other methods wait for the fifth attempt, or until a neighbour has missed a series.
// So the first of the frequent rechecks by Retry is plain too.
func (e *Engine) staysPlain(now Time, f *followUp, awaited []Name) bool {
	last := f.attempts == questions+repetitions-1
	missedSeries := func(name Name) bool { return e.near.get(name).silence.series > 0 }
	return e.collisionsLikely(now) && !last && !slices.ContainsFunc(awaited, missedSeries)
}

// answerSize is the frame of an answer: header, HAVE and digest.
const answerSize = headerSize + 10 + 26

// fillRepetition adds as much of a message as fits, and reports whether all of it has been sent.
func (e *Engine) fillRepetition(now Time, b *builder, f *followUp) bool {
	if f.content == nil {
		f.content = &job{Item: f.Item}
		f.content.needAll()
	}
	if f.Size > maxRepeated || f.content.sent > 0 {
		return true
	}
	if !e.out.fill(now, b, f.content, e.seq+1, 0) {
		return false
	}
	f.content.sent = 1
	return true
}

// backOff spares the next messages a series of attempts for neighbours that did not answer this one.
func (e *Engine) backOff(now Time, names []Name) {
	for _, name := range names {
		s := &e.near.get(name).silence
		s.until = now + min(30*time.Second<<s.series, 10*time.Minute)
		s.series = min(s.series+1, 5)
	}
}

// onConfirm takes a question. It also says that its sender holds the message.
func (e *Engine) onConfirm(now Time, n *neighbour, r *record, redundant bool) {
	e.onHave(now, n, r.key, Urgent)
	e.yieldToUrgent(now)
	c, t := &e.confirms, e.timing()
	if !slices.Contains(r.words, uint32(e.cfg.Self)) || len(c.answers) == maxAnswers || !n.silence.answers.Allow(now, e.Window(), 16) {
		return
	}
	_, held := e.item(r.key)
	spread := t.slot * time.Duration(min(len(r.words), 32))
	c.answers = append(c.answers, answer{key: r.key, to: n.name, due: now + t.slot + e.within(spread), redundant: redundant, news: !held})
}

// fillAnswers adds all answers. A message that is not here is requested instead, as any other.
func (e *Engine) fillAnswers(now Time, b *builder) {
	stated := map[Key]bool{}
	e.confirms.answers = slices.DeleteFunc(e.confirms.answers, func(a answer) bool {
		r := record{kind: kindHave, class: Urgent, keys: []Key{a.key}}
		if _, held := e.item(a.key); !held {
			secret, purged := e.host.PurgeKey(a.key)
			if !purged {
				return a.due <= now // until then it may be on its way to the disk
			}
			r = record{kind: kindPurge, key: a.key, data: secret[:]}
		}
		if !stated[a.key] && !b.add(r) {
			return false
		}
		stated[a.key] = true
		if a.redundant && now >= e.attemptsReady(false) {
			e.redundant.Check = e.redundant.Check || a.news
			if !slices.Contains(e.redundant.To, a.to) {
				e.redundant.To = append(e.redundant.To, a.to)
			}
		}
		return true
	})
}
