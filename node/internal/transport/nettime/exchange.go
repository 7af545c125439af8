package nettime

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"outrider/mesh/identity"
)

// never is the deadline of something that is not planned.
const never = time.Duration(math.MaxInt64)

// A heardNote is a note of another member.
type heardNote struct {
	note
	id     noteID
	signer identity.NodeID
	admin  bool          // the signer is an admin's node
	made   time.Duration // the elapsed time at which it was made, by its bundle's unproven age

	answerAt time.Duration // when this node answers it, or never
	direct   bool          // it is a question about a note of this node
}

func (h heardNote) readingAt(signed time.Duration) reading {
	r := h.reading(h.signer, signed)
	r.admin = h.admin
	return r
}

// An exchange decides when a node sends notes in one scope (PROTOCOL.md, "When a node sends"),
// and which notes of others are fresh. It has no clock, lock or I/O: all times are the node's
// elapsed time.
type exchange struct {
	evidence *evidence
	random   *rand.Rand
	window   time.Duration // over which the members spread their notes

	heard []heardNote                       // the oldest first
	sent  map[noteID]time.Duration          // when each recent note of this node was made
	met   map[identity.NodeID]time.Duration // when each neighbour was last offered this node's time

	stated   reading       // the statement to which met refers
	lastSent time.Duration // of a note with that statement
	greetAt  time.Duration // when to state the time to a new neighbour, or never
	askAt    time.Duration // when to ask, or never
	doubted  []noteID      // the notes that are the reason for asking
	lastAsk  time.Duration
	retries  int

	notes, questions *rate.Limiter
	pausedUntil      time.Duration // by the limit on notes
}

func newExchange(e *evidence, random *rand.Rand) *exchange {
	return &exchange{
		evidence: e, random: random, sent: map[noteID]time.Duration{}, met: map[identity.NodeID]time.Duration{},
		lastSent: -noteLife, greetAt: never, askAt: never, lastAsk: never,
		notes: rate.NewLimiter(rate.Every(noteEvery), noteBurst), questions: rate.NewLimiter(rate.Every(questionEvery), questionBurst),
	}
}

// limiterTime converts elapsed time for package rate.
func limiterTime(elapsed time.Duration) time.Time { return time.Unix(0, 0).Add(elapsed) }

// turn returns a random delay. Better sources come first, so that the others need not send.
func (x *exchange) turn() time.Duration {
	r := x.evidence.statement()
	spread := time.Duration(x.random.Int64N(int64(x.window) + 1))
	switch {
	case r.local && r.authoritative():
		return time.Second
	case r.local && r.weight() > 0:
		return 2*time.Second + spread
	}
	return 3*time.Second + x.window + spread
}

// forgetNeighbours makes all neighbours count as new.
func (x *exchange) forgetNeighbours() {
	clear(x.met)
	x.lastSent = -noteLife
}

// meet takes the present neighbours, and plans a note if one of them may not know this node's time.
func (x *exchange) meet(neighbours []identity.NodeID, now time.Duration) {
	r := x.evidence.statement()
	corrected := r.local && r.source.primary() && !near(r.zero, x.stated.zero, goal)
	improved := r.rank() > x.stated.rank() || (r.local && !x.stated.local) // an own source can second others
	if corrected || improved || !r.agrees(x.stated) {
		x.forgetNeighbours()
	}
	x.stated = r
	if r.local && r.source == sourceAdmin {
		return // the clock is right, but is too inexact to serve others unasked
	}
	for _, id := range neighbours {
		at, known := x.met[id]
		searching := r.weight() == 0 && now-at >= searchEvery
		if known && !searching {
			continue
		}
		x.met[id] = now
		if x.greetAt == never {
			x.greetAt = now + x.turn()
		}
	}
}

// hear takes a note whose signer is a member.
func (x *exchange) hear(h heardNote, now time.Duration) {
	h.answerAt = never
	r, fresh := x.measure(h, now)
	if fresh {
		x.evidence.addNode(r)
		x.retryIfInexact(h, now)
	} else if x.raisesDoubt(h) {
		x.ask(h.id, now)
	}
	if h.Asks {
		h.answerAt, h.direct = now+x.turn(), fresh
	}
	x.heard = append(x.heard[max(0, len(x.heard)+1-maxHeard):], h)
}

// raisesDoubt reports whether a note without an echo is worth a question. The queues of a slow
// channel delay a note without ageing it, so its time seems to lag. Questions about that would
// lengthen those queues, and so cause more questions.
func (x *exchange) raisesDoubt(h heardNote) bool {
	r, lead := h.readingAt(h.made), x.evidence.verdict.lead
	if x.correctsLead(h, r) {
		return true
	}
	if !x.evidence.wouldMatter(r) {
		return false
	}
	lag := lead.zero.Sub(r.zero)
	mayHaveQueued := lag > tolerance && lag <= tolerance+queueWindows*x.window
	fromOriginOfLead := lead.relayed && !r.relayed && r.origin == lead.origin // which may have been corrected
	if !mayHaveQueued || lead.weight() == 0 || fromOriginOfLead {
		return true
	}
	r.zero = lead.zero
	return x.evidence.wouldMatter(r)
}

// measure returns the reading of a note that echoes one of this node. The
// note was signed between that one's making and now. The bundles' ages narrow this interval, and
// false ages cannot move the result out of it.
func (x *exchange) measure(h heardNote, now time.Duration) (r reading, fresh bool) {
	for _, e := range slices.Backward(h.Echoes) {
		made, ok := x.sent[e.ID]
		if !ok || now-made > 2*noteLife {
			continue
		}
		earliest := min(made+time.Duration(e.AgeS)*time.Second, now)
		latest := min(max(h.made, made), now)
		r = h.readingAt((earliest + latest) / 2)
		r.slow = now-made > tolerance
		r.margin, r.measured = (latest-earliest).Abs()/2, now
		return r, true
	}
	return r, false
}

// retryIfInexact asks again if the node follows a reading that a delay has spoilt.
func (x *exchange) retryIfInexact(h heardNote, now time.Duration) {
	lead := x.evidence.verdict.lead
	switch {
	case lead.signer != h.signer:
	case lead.margin <= goal-deadBand && !lead.slow:
		x.retries = 0
	case x.retries < maxRetries:
		x.retries++
		x.ask(h.id, now)
	}
}

// correctsLead reports whether the node that this one follows announces a small correction.
func (x *exchange) correctsLead(h heardNote, r reading) bool {
	lead := x.evidence.verdict.lead
	return len(h.Echoes) == 0 && r.source.primary() && lead.signer == h.signer && !near(r.zero, lead.zero, goal)
}

// ask plans a question about a note.
func (x *exchange) ask(about noteID, now time.Duration) {
	if len(x.doubted) < maxEchoes/2 {
		x.doubted = append(x.doubted, about)
	}
	if x.askAt != never {
		return
	}
	x.askAt = now + x.questions.ReserveN(limiterTime(now), 1).DelayFrom(limiterTime(now))
	if x.lastAsk != never {
		x.askAt = max(x.askAt, x.lastAsk+patience+2*x.window)
	}
	x.askAt += time.Duration(x.random.Int64N(int64(x.window) + 1))
}

// deadline returns when due may next return a note.
func (x *exchange) deadline() time.Duration {
	next := min(x.greetAt, x.askAt, x.refreshAt())
	for _, h := range x.heard {
		next = min(next, h.answerAt)
	}
	return max(next, x.pausedUntil)
}

// refreshAt returns when a node that follows another measures that one's clock again.
func (x *exchange) refreshAt() time.Duration {
	lead := x.evidence.verdict.lead
	if x.lastAsk == never || lead.local || lead.weight() == 0 {
		return never
	}
	return x.lastAsk + refreshEvery
}

// due returns the note to send now, if any. Call made once it is stored.
func (x *exchange) due(now time.Duration) (n note, ok bool) {
	if now < x.deadline() {
		return n, false
	}
	x.heard = slices.DeleteFunc(x.heard, func(h heardNote) bool { return now-h.made > noteLife })
	r := x.evidence.statement()
	greets := x.greetAt <= now && !x.inCirculation(r, now)
	needsTime := !x.evidence.own.source.primary() && !x.evidence.hasAdopted()
	n = noteOf(r, now)
	n.Asks = x.refreshAt() <= now || (x.askAt <= now && x.stillInDoubt()) || (greets && needsTime)
	answers := false
	for i := range x.heard {
		h := &x.heard[i]
		if h.answerAt != never && !x.owesAnswer(*h, r) {
			h.answerAt = never
		}
		answers = answers || h.answerAt <= now
	}
	ok = greets || n.Asks || answers
	if ok && !x.notes.AllowN(limiterTime(now), 1) {
		x.pausedUntil = now + noteEvery
		return n, false
	}
	if ok {
		n.Echoes = x.takeEchoes(n.Asks, now)
	}
	if n.Asks {
		x.lastAsk = now
	}
	if n.Asks || x.askAt <= now {
		x.askAt, x.doubted = never, nil
	}
	if n.Asks || x.greetAt <= now {
		x.greetAt = never
	}
	return n, ok
}

// made records a note that due returned.
func (x *exchange) made(id noteID, at time.Duration) {
	maps.DeleteFunc(x.sent, func(_ noteID, made time.Duration) bool { return at-made > 2*noteLife })
	x.sent[id], x.lastSent = at, at
}

// stillInDoubt reports whether a planned question is still needed. The answer to an earlier one
// may have arrived since.
func (x *exchange) stillInDoubt() bool {
	settled := 0
	for _, h := range x.heard {
		if slices.Contains(x.doubted, h.id) && !x.raisesDoubt(h) {
			settled++
		}
	}
	return x.retries > 0 || settled < len(x.doubted)
}

// takeEchoes marks the open questions as answered, and returns their echoes. A question also
// echoes the notes that it is about.
func (x *exchange) takeEchoes(asks bool, now time.Duration) (echoes []echo) {
	for i := range x.heard {
		h := &x.heard[i]
		wanted := h.answerAt != never || (asks && slices.Contains(x.doubted, h.id))
		if wanted && len(echoes) < maxEchoes {
			h.answerAt = never
			echoes = append(echoes, echo{ID: h.id, AgeS: uint16((now - h.made) / time.Second)})
		}
	}
	return echoes
}

// inCirculation reports whether the store holds a note that tells a new neighbour as much as r.
func (x *exchange) inCirculation(r reading, now time.Duration) bool {
	const recent = noteLife / 2 // such a note has time left to travel
	if now-x.lastSent < recent {
		return true
	}
	return slices.ContainsFunc(x.heard, func(h heardNote) bool {
		other := h.readingAt(h.made)
		if r.local && r.weight() > 0 && (other.relayed || other.authoritative()) && !r.source.primary() {
			return false // this node's source may be the first to second that one
		}
		return now-h.made < recent && other.rank() >= r.rank() && other.agrees(r)
	})
}

// owesAnswer reports whether the statement r would help the node that asked. That node needs the
// best source and a second one.
func (x *exchange) owesAnswer(question heardNote, r reading) bool {
	theirs := question.readingAt(question.made)
	switch {
	case r.source == sourceNone:
		return false
	case question.direct:
		return true
	case theirs.source.primary() && !theirs.relayed: // it keeps its own time, and only checks another node's
		return false
	case r.local && r.authoritative():
		return true
	case r.weight() == 0 && (theirs.weight() > 0 || theirs.agrees(r)):
		return false
	case r.source == sourceStopped && r.zero.Before(theirs.zero):
		return false
	}
	own := r.local && r.source != sourceAdmin
	enough := 1 + count(own)
	for _, h := range x.heard {
		other := h.readingAt(h.made)
		asGood := !own || (!other.relayed && other.rank() >= r.rank())
		if h.echoes(question.id) && other.agrees(r) && asGood {
			enough--
		}
	}
	return enough > 0
}
