package frameauth

import (
	"encoding/binary"
	"slices"
	"time"
)

// A frame of an unknown session causes a question (kindWho), which that session answers with its hello.
// Both can be lost, and on an idle channel the session's next frame may be minutes away. So a question
// is repeated a few times, until the hello is here.

const (
	maxQuestionBytes = 128
	questionBurst    = 12 // in periods; a frame with questions costs one on an IP channel

	whoRepeats       = 4
	packetWhoRepeats = 2
)

// askWho plans the question about the sender of a frame.
func (e *Endpoint) askWho(now time.Duration, f frame) {
	allowed := e.airtime(f.key).whos.Ready(questionBurst * e.period())
	p := plan{kind: kindWho, key: f.key, name: f.session.name(), due: max(now, e.opening, e.whoAt, allowed) + e.jitter(), repeats: packetWhoRepeats}
	if e.cfg.Packet == nil {
		p.repeats = whoRepeats
		isRepetition := func(o plan) bool { return o.same(p) && o.repeats < whoRepeats }
		e.plans = slices.DeleteFunc(e.plans, isRepetition) // the series begins again
	}
	e.plan(p)
}

// sendQuestions returns one frame for all questions under a key, on an IP channel.
func (e *Endpoint) sendQuestions(now time.Duration, key *groupKey) []byte {
	questions := e.takeQuestions(func(p plan) bool { return p.key.mark == key.mark })
	room := min(e.cfg.FrameSize-Overhead, maxQuestionBytes)
	var names []byte
	for _, p := range questions {
		if len(names) < room {
			names = binary.BigEndian.AppendUint32(names, p.name)
		}
	}
	e.airtime(key).whos.Charge(now, e.period())
	e.whoAt = now + e.answerTime()
	e.repeatQuestions(now, questions)
	return e.seal(key, kindWho, names)
}

// takeQuestions removes the planned questions that match, and returns them.
func (e *Endpoint) takeQuestions(match func(plan) bool) (taken []plan) {
	e.plans = slices.DeleteFunc(e.plans, func(p plan) bool {
		take := p.kind == kindWho && match(p)
		if take {
			taken = append(taken, p)
		}
		return take
	})
	return taken
}

// answerTime spaces questions, since an answer waits behind those to all others.
func (e *Endpoint) answerTime() time.Duration {
	if len(e.sessions) > crowd {
		return max(2*e.cfg.Quiet(), 2*time.Second)
	}
	return 3 * e.cfg.Quiet()
}

// repeatQuestions plans questions again that this node or another has just asked. Repetitions leave
// half of the burst to new questions. Nothing is repeated in a crowd, where answers may wait behind many others.
func (e *Endpoint) repeatQuestions(now time.Duration, asked []plan) {
	if len(asked) == 0 || e.sessions.running(now) > crowd {
		return
	}
	due := now + e.answerTime() + e.jitter()
	for _, p := range asked {
		s := e.sessions[p.name]
		lacksHello := s == nil || s.hello == nil // otherwise the question was for a renewed certificate
		affordable := e.airtime(p.key).whos.Ready(questionBurst/2*e.period()) <= due
		if p.repeats > 0 && lacksHello && affordable {
			p.repeats--
			p.due = due
			e.plan(p)
		}
	}
}

// onWho takes a question on an IP channel. One about another session counts as ours, since all hear the answer.
func (e *Endpoint) onWho(now time.Duration, f frame) {
	var names []uint32
	for b := f.body[:min(len(f.body), maxQuestionBytes)]; len(b) >= 4; b = b[4:] {
		names = append(names, binary.BigEndian.Uint32(b))
	}
	overheard := e.takeQuestions(func(p plan) bool { return p.key.mark == f.key.mark && slices.Contains(names, p.name) })
	e.repeatQuestions(now, overheard)
	if slices.Contains(names, e.Name()) && now >= e.helloAt && e.answersUnder(now, f.key) && !e.answerPlanned(now, kindHello, f.key) {
		allowed := e.airtime(f.key).hellos.Ready(32 * e.period())
		e.plan(plan{kind: kindHello, key: f.key, due: max(now+e.jitter()/2, allowed)})
	}
}
