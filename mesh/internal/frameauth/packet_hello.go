package frameauth

import (
	"encoding/binary"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/internal/limit"
)

// Packet configures an endpoint for a packet radio. There a hello is one frame, and a
// certificate chain is sent only to nodes that have none which admits its owner.
type Packet struct {
	Period func() time.Duration // in which the duty cycle earns a full frame
	Met    func(name uint32)    // a session has been admitted
	// Rekeyed reports that a session has been given a secret, by this node or another, or has given one.
	Rekeyed func(name uint32)
	// These are those of mesh.PacketRadio.
	Known func() map[identity.NodeID][]byte
	State []byte
	Save  func([]byte)
}

// SealUnsigned makes a packet radio's frame that any holder of the network secret could have made.
func (e *Endpoint) SealUnsigned(payload []byte) []byte {
	return e.seal(e.keys[0], kindUnsigned, payload)
}

// Introduced reports whether the first hello has been sent. Nobody would accept a frame before it.
func (e *Endpoint) Introduced() bool { return e.helloAt > 0 }

// lacking returns what is missing of a session's chain, 0 if the session itself is unknown.
func (e *Endpoint) lacking(name uint32) uint8 {
	s := e.sessions[name]
	if s == nil {
		return 0
	}
	return s.chain.lacking()
}

// lacking has bit i mod 8 set if fragment i is missing.
func (a *assembly) lacking() (mask uint8) {
	if len(a.parts) == 0 {
		return 0xff
	}
	for i, part := range a.parts {
		if part == nil {
			mask |= 1 << (i % 8)
		}
	}
	return mask
}

// requested returns the fragments that a mask from assembly.lacking selects. A receiver that asks
// for one beyond the last holds part of another message, outdated or forged, and needs all.
func requested(mask uint8, all [][]byte) (selected [][]byte) {
	if mask>>len(all) != 0 {
		return all
	}
	for i, f := range all {
		if mask&(1<<(i%8)) != 0 {
			selected = append(selected, f)
		}
	}
	return selected
}

// onPacketWho reads questions whose first byte says what is lacking.
func (e *Endpoint) onPacketWho(now time.Duration, f frame) {
	for b := f.body[:min(len(f.body), maxQuestionBytes)]; len(b) >= 4; b = b[4:] {
		mask, name := b[0], uint24(b[1:])
		answer := plan{kind: kindHello, key: f.key, due: max(now, e.airtime(f.key).hellos.Ready(32*e.period())) + e.jitter()}
		switch ours := e.lacking(name); {
		case name != e.Name():
			if ours&^mask == 0 && (ours == 0) == (mask == 0) {
				e.postponeWho(now, name)
			}
		case !e.answersUnder(now, f.key):
		case mask != 0:
			answer.kind, e.asked = kindChain, e.asked|mask
			fallthrough
		case now >= e.helloAt:
			if !e.answerPlanned(now, answer.kind, f.key) {
				e.plan(answer)
			}
		}
	}
}

// postponeWho waits for an answer that is on its way.
func (e *Endpoint) postponeWho(now time.Duration, name uint32) {
	for i := range e.plans {
		if p := &e.plans[i]; p.kind == kindWho && p.name == name && p.waits < 8 {
			p.due, p.waits = max(p.due, now+3*e.cfg.Quiet()+2*e.jitter()), p.waits+1
		}
	}
}

// introduce makes the frames of a question, a hello or a chain.
func (e *Endpoint) introduce(now time.Duration, p plan) (frames [][]byte) {
	switch p.kind {
	case kindWho:
		var body []byte
		again := max(now+6*e.cfg.Quiet(), e.airtime(p.key).whos.Ready(questionBurst*e.period())) + 3*e.jitter()
		for i := range e.plans {
			if o := &e.plans[i]; o.kind == kindWho && o.key.mark == p.key.mark {
				o.repeats, o.due = o.repeats-1, again
				if len(body) < maxQuestionBytes {
					body = binary.BigEndian.AppendUint32(body, uint32(e.lacking(o.name))<<24|o.name)
				}
			}
		}
		e.plans = slices.DeleteFunc(e.plans, func(o plan) bool { return o.repeats < 0 })
		e.airtime(p.key).whos.Charge(now, 3*e.period())
		e.whoAt = now + e.answerTime()
		return [][]byte{e.seal(p.key, kindWho, body)}
	case kindHello:
		frames, e.helloAt = [][]byte{e.seal(p.key, kindHello, e.claim)}, now+e.cfg.Quiet()/2
	case kindChain:
		for _, f := range requested(e.asked, fragments(e.hello, e.cfg.FrameSize-PacketOverhead)) {
			frames = append(frames, e.seal(p.key, kindChain, f))
		}
		e.asked = 0
	}
	e.cancel(p)
	e.airtime(p.key).hellos.Charge(now, 3*e.period()*time.Duration(len(frames)))
	return frames
}

// onPacketHello admits a session by a chain that is known already, or asks for one.
func (e *Endpoint) onPacketHello(now time.Duration, s *session, f frame) ([]Payload, bool) {
	if s.admitted {
		return nil, true
	}
	var chains [][]byte
	if known := e.cfg.Packet.Known; known != nil {
		chains = append(chains, known()[s.node])
	}
	for _, o := range e.sessions {
		if o.node == s.node {
			chains = append(chains, o.hello)
		}
	}
	for _, chain := range chains {
		if chain != nil && !s.admitted {
			s.hello = chain
			e.judge(now, s)
		}
	}
	if !s.admitted {
		e.askWho(now, f)
		return nil, false
	}
	return e.introduced(now, s, f)
}

// onChain collects a chain. It needs no signature, and never replaces one that admits.
func (e *Endpoint) onChain(now time.Duration, f frame) ([]Payload, bool) {
	s := e.sessions.get(f.session)
	if s == nil {
		e.askWho(now, f)
		return nil, false
	}
	if s.admitted {
		return nil, true
	}
	chain := s.chain.add(f.body)
	e.postponeWho(now, s.id.name())
	if chain == nil || !e.chargeStranger(now, f.key) {
		return nil, false
	}
	s.hello = chain
	e.judge(now, s)
	if s.admitted {
		s.asks = limit.Bucket{}
	}
	return e.introduced(now, s, f)
}
