package frameauth

import (
	"slices"
	"time"

	"outrider/mesh/identity"
)

// A request is repeated slowRepeats times. In a quick hand-over, quickRepeats come before those.
const (
	slowRepeats  = 3
	quickRepeats = 2
)

// quickHandover reports whether the nodes are few and a packet radio is fast, so that a needless
// request costs less than a late one.
func (e *Endpoint) quickHandover() bool {
	return e.cfg.Packet != nil && len(e.sessions) <= fewSessions && e.cfg.Packet.Period() <= 500*time.Millisecond
}

func (e *Endpoint) requestRepeats() int {
	if e.cfg.Packet == nil || e.quickHandover() {
		return slowRepeats + quickRepeats
	}
	return slowRepeats
}

// handOver makes the frames of a request or a grant. Each fragment follows its addressee's name.
func (e *Endpoint) handOver(p plan) (frames [][]byte) {
	s := e.sessions[uint24(p.body[1:])]
	if s == nil {
		return nil
	}
	head, asked := slices.Clone(p.body[:4]), s.grant.asked
	if p.kind == kindRequest {
		head[0], asked = s.message.lacking(), 0xff
	}
	for _, f := range requested(asked, fragments(p.body[4:], e.cfg.FrameSize-PacketOverhead-identity.SignatureSize-len(head))) {
		frames = append(frames, e.seal(p.key, p.kind, slices.Concat(head, f)))
	}
	return frames
}

// onPacketHandover reverses handOver.
func (e *Endpoint) onPacketHandover(now time.Duration, s *session, f frame) {
	if f.kind == kindRequest {
		e.onAnyRequest(now, s, f.key)
	}
	if len(f.body) < 4 || uint24(f.body[1:]) != e.Name() {
		return
	}
	if f.kind == kindRequest {
		s.grant.asked = f.body[0]
	}
	if message := s.message.add(f.body[4:]); message != nil {
		e.onHandover(now, s, f, slices.Concat(e.id[:4], message))
	} else if f.kind == kindGrant && e.quickHandover() {
		e.awaitFragment(now, s)
	}
}

// awaitFragment times the next request to a giver by its latest fragment. The others follow it
// directly, so one that is not here within a window is lost.
func (e *Endpoint) awaitFragment(now time.Duration, giver *session) {
	for i, p := range e.plans {
		if p.kind == kindRequest && p.repeats > 0 && uint24(p.body[1:]) == giver.id.name() {
			e.plans[i].due = now + e.cfg.Window()
		}
	}
}

// leaveSilentGiver ends a request that has brought nothing: the giver may be out of airtime.
func (e *Endpoint) leaveSilentGiver() {
	e.plans = slices.DeleteFunc(e.plans, func(p plan) bool {
		if p.kind != kindRequest || p.repeats >= slowRepeats {
			return false
		}
		s := e.sessions[uint24(p.body[1:])]
		return s == nil || len(s.message.parts) == 0
	})
}
